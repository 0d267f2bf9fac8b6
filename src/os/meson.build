os_sources = files(
  'background.c',
  'child.c',
  'connection.c',
  'container_init.c',
  'files.c',
  'http_response.c',
  'http_server.c',
  'interfaces.c',
  'listener.c',
  'loop.c',
  'multicast.c',
  'persistent_file.c',
  'process_table.c',
  'reaper.c',
  'resolver.c',
  'resolver_channel.c',
  'resolver_settings.c',
  'resolver_timeout.c',
  'service_manager.c',
  'sockets.c',
  'udp.c',
  'unix_socket.c',
)
os_includes = include_directories('.')
# c-ares 1.34 deprecates calls whose successors 1.18 lacks.
os_library = static_library('os', os_sources, include_directories: os_includes,
  c_args: '-DCARES_NO_DEPRECATED',
  dependencies: [base, libevent, libcares, threads])
os = declare_dependency(link_with: os_library, include_directories: os_includes,
  dependencies: [base, libevent, libcares, threads])
