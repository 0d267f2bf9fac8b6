model_sources = files(
  'catch_up_warning.c',
  'deploy_stamp.c',
  'finding_kinds.c',
  'installed_release.c',
  'job_tags.c',
  'proxy_report.c',
  'release_version.c',
  'rendezvous.c',
  'service_tags.c',
)
model_includes = include_directories('.')
model_library = static_library('model', model_sources, include_directories: model_includes,
  dependencies: [wire])
model = declare_dependency(link_with: model_library, include_directories: model_includes,
  dependencies: [wire])
