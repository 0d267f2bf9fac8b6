foreach name : [
    'test_event_cutoff_rules',
    'test_event_gaps',
    'test_event_progress',
    'test_event_window',
    'test_evicted_events',
    'test_receipt_polling',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'serf', timeout: 300)
endforeach
