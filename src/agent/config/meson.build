config_sources = files(
  'config.c',
  'config_address.c',
  'config_check.c',
  'config_environment.c',
  'config_expectations.c',
  'config_file.c',
  'config_flags.c',
  'config_list.c',
  'config_notices.c',
  'config_objects.c',
  'config_path.c',
  'config_source.c',
  'config_value.c',
  'handler_program.c',
  'handler_spec.c',
)
config_includes = include_directories('.')
config_library = static_library('config', config_sources, include_directories: config_includes,
  dependencies: [model, node, kube, log, libcrypto])
config = declare_dependency(link_with: config_library, include_directories: config_includes,
  dependencies: [model, node, kube, log, libcrypto])
