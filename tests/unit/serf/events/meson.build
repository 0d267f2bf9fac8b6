foreach name : [
    'test_evicted_events',
    'test_user_events_awaited',
    'test_user_events_gaps',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
