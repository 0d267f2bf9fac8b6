foreach name : ['log', 'log_redact', 'system_log']
  test('agent_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [log, jansson, cmocka]),
    suite: 'log')
endforeach
