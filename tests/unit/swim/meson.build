foreach name : [
    'test_address_conflict',
    'test_address_conflict_self',
    'test_anti_entropy',
    'test_broadcast_queue',
    'test_gossip_compression',
    'test_gossip_datagrams',
    'test_indirect_probe',
    'test_probe',
    'test_probe_failure',
    'test_push_pull',
    'test_rate_limit',
    'test_state_old_protocol',
    'test_stream_memory_limit',
    'test_stream_protocol',
    'test_suspicion',
    'test_swim_announcements',
    'test_swim_parts',
  ]
  test(name, executable(name, name + '.c', dependencies: core_fixtures),
    suite: 'swim', timeout: 300)
endforeach
