foreach name : [
    'test_death_notice',
    'test_indirect_probe',
    'test_probe',
    'test_probe_failure',
    'test_probe_schedule',
    'test_reachability',
    'test_starvation',
    'test_suspicion',
    'test_suspicion_confirmations',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'swim', timeout: 300)
endforeach
