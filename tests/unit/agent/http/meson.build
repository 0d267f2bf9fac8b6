foreach name : ['host_check']
  test('agent_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [http, cmocka]),
    suite: 'agent')
endforeach
