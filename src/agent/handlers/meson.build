handlers_sources = files(
  'event_handlers.c',
  'handler_progress.c',
  'handler_environment.c',
  'handler_event.c',
  'handler_process.c',
  'handler_queue.c',
  'invoke.c',
  'pending_events.c',
)
handlers_includes = include_directories('.')
handlers_library = static_library('handlers', handlers_sources, include_directories: handlers_includes,
  dependencies: [log, config, metrics, os, serf])
handlers = declare_dependency(link_with: handlers_library, include_directories: handlers_includes,
  dependencies: [log, config, metrics, os, serf])
