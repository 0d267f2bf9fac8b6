address_sources = files(
  'address_check.c',
  'address_choice.c',
  'address_watch.c',
  'agent_address.c',
  'seed_addresses.c',
)
address_includes = include_directories('.')
address_library = static_library('address', address_sources, include_directories: address_includes,
  dependencies: [config, diagnosis])
address = declare_dependency(link_with: address_library, include_directories: address_includes,
  dependencies: [config, diagnosis])
