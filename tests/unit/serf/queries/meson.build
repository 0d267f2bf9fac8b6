foreach name : [
    'test_key_commands',
    'test_pending_responders',
    'test_queries_receive',
    'test_query_collector',
    'test_query_collector_acks',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
