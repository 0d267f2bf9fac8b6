foreach name : ['event_feed', 'host_check']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [agent_http, cmocka]),
    suite: 'agent')
endforeach
