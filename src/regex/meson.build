regex_sources = files(
  'character_class.c',
  'expression.c',
  'nfa.c',
  're2.c',
)
regex_includes = include_directories('.')
regex_library = static_library('regex', regex_sources, include_directories: regex_includes,
  dependencies: [base, pcre2])
regex = declare_dependency(link_with: regex_library, include_directories: regex_includes,
  dependencies: [base, pcre2])
