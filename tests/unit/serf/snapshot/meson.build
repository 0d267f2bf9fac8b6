foreach name : [
    'test_snapshot',
    'test_snapshot_record',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
