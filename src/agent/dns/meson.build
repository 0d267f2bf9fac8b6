dns_answer_sources = files(
  'dns_answers.c',
  'dns_index.c',
  'dns_records.c',
  'dns_zone.c',
)
dns_sources = dns_answer_sources + files(
  'dns_server.c',
  'mdns.c',
  'mdns_service.c',
)
dns_includes = include_directories('.')
dns_library = static_library('dns', dns_sources, include_directories: dns_includes,
  dependencies: [node, log, metrics])
dns = declare_dependency(link_with: dns_library, include_directories: dns_includes,
  dependencies: [node, log, metrics])
