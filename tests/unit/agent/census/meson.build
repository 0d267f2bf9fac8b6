foreach name : ['member_history']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [metrics, cmocka]),
    suite: 'census')
endforeach
