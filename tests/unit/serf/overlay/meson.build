foreach name : [
    'test_overlay',
    'test_overlay_pacer',
    'test_overlay_regions',
    'test_overlay_repair',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
