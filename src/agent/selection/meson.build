selection_sources = files(
  'api_arguments.c',
  'peer_selection.c',
)
selection_includes = include_directories('.')
selection_library = static_library('selection', selection_sources, include_directories: selection_includes,
  dependencies: [census, http, regex])
selection = declare_dependency(link_with: selection_library, include_directories: selection_includes,
  dependencies: [census, http, regex])
