metrics_sources = files(
  'job_census.c',
  'member_history.c',
  'metric_lines.c',
  'metric_page.c',
  'metric_sinks.c',
  'metrics.c',
  'service_census.c',
)
metrics_includes = include_directories('.')
metrics_library = static_library('metrics', metrics_sources, include_directories: metrics_includes,
  c_args: cc.has_function('mallinfo2') ? '-DHAVE_MALLINFO2' : [],
  dependencies: [log, node, os])
metrics = declare_dependency(link_with: metrics_library, include_directories: metrics_includes,
  dependencies: [log, node, os])
