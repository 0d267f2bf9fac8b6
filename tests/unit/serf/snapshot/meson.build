foreach name : [
    'test_recorder',
    'test_released_snapshots',
    'test_snapshot',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
