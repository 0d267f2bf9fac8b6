http_client_includes = include_directories('.')
http_client_library = static_library('http_client', 'http_call.c', 'tls_client.c',
  include_directories: http_client_includes, dependencies: [os, libssl, libcrypto])
http_client = declare_dependency(link_with: http_client_library,
  include_directories: http_client_includes, dependencies: [os, libssl, libcrypto])
