metrics_sources = files(
  'metric_lines.c',
  'metric_page.c',
  'metric_sinks.c',
  'metrics.c',
)
metrics_includes = include_directories('.')
metrics_library = static_library('metrics', metrics_sources, include_directories: metrics_includes,
  c_args: cc.has_function('mallinfo2') ? '-DHAVE_MALLINFO2' : [],
  dependencies: [census, cron, log, node, os])
metrics = declare_dependency(link_with: metrics_library, include_directories: metrics_includes,
  dependencies: [census, cron, log, node, os])
