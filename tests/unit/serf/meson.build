foreach name : [
    'test_coalesce',
    'test_coordinate',
    'test_intents',
    'test_lamport',
    'test_members',
    'test_name_conflict',
    'test_push_pull_state',
    'test_queues',
    'test_serf_calls',
    'test_serf_effects',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach

test('test_out_of_memory', executable('test_out_of_memory', 'test_out_of_memory.c',
    dependencies: core_fixtures,
    link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc']),
  suite: 'serf', timeout: 300)

subdir('events')
subdir('join')
subdir('overlay')
subdir('queries')
subdir('snapshot')
