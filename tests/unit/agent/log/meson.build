foreach name : ['log', 'system_log']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [log, jansson, cmocka]),
    suite: 'log')
endforeach
