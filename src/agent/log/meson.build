log_sources = files(
  'log.c',
  'log_format.c',
  'log_output.c',
  'log_ring.c',
  'system_log.c',
)
log_includes = include_directories('.')
log_library = static_library('log', log_sources, include_directories: log_includes,
  dependencies: [base, wire, swim, os])
log = declare_dependency(link_with: log_library, include_directories: log_includes,
  dependencies: [base, wire, swim, os])
