rollouts_sources = files(
  'decisions/missed_deploys.c',
  'decisions/participant.c',
  'decisions/queued_turn.c',
  'decisions/release_verdicts.c',
  'decisions/turn_polls.c',
  'decisions/turn_starts.c',
  'local_turns.c',
  'script_drains.c',
)
rollouts_includes = include_directories('.', 'decisions')
rollouts_library = static_library('rollouts', rollouts_sources, include_directories: rollouts_includes,
  dependencies: [checks, diagnosis, handlers, state])
rollouts = declare_dependency(link_with: rollouts_library, include_directories: rollouts_includes,
  dependencies: [checks, diagnosis, handlers, state])
