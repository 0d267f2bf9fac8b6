foreach name : [
    'test_key_commands',
    'test_query_collect',
    'test_query_collect_acks',
    'test_query_receive',
    'test_query_retry',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
