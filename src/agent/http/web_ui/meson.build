web_ui_source = custom_target('web_ui.c',
  input: ['web_ui.html', 'web_ui.css', 'web_ui.js', '../../../model/finding_kinds.c'],
  output: 'web_ui.c',
  command: [python, files('embed-web-ui'), '@OUTPUT@', '@INPUT@'])
web_ui_includes = include_directories('.')
web_ui_library = static_library('web_ui', web_ui_source, include_directories: web_ui_includes)
web_ui = declare_dependency(link_with: web_ui_library, include_directories: web_ui_includes)
