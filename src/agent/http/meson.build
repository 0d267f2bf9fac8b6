agent_http_sources = files(
  'event_feed.c',
  'host_check.c',
  'http_endpoints.c',
  'member_lists.c',
  'selected_members.c',
)
agent_http_includes = include_directories('.')
agent_http_library = static_library('agent_http', agent_http_sources,
  include_directories: agent_http_includes, dependencies: [diagnosis, http, selection, web_ui])
agent_http = declare_dependency(link_with: agent_http_library, include_directories: agent_http_includes,
  dependencies: [diagnosis, http, selection, web_ui])
