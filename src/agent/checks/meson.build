checks_sources = files(
  'check_target.c',
  'service_checks.c',
)
checks_includes = include_directories('.')
checks_library = static_library('checks', checks_sources, include_directories: checks_includes,
  dependencies: [config, handlers])
checks = declare_dependency(link_with: checks_library, include_directories: checks_includes,
  dependencies: [config, handlers])
