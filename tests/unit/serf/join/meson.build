foreach name : [
    'test_join',
    'test_join_address',
    'test_reconnect',
    'test_retry_join',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
