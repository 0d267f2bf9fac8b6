http_sources = files(
  'event_feed.c',
  'host_check.c',
  'http_endpoints.c',
  'member_lists.c',
)
http_includes = include_directories('.')
http_library = static_library('http', http_sources, include_directories: http_includes,
  dependencies: [diagnosis, web_ui])
http = declare_dependency(link_with: http_library, include_directories: http_includes,
  dependencies: [diagnosis, web_ui])
