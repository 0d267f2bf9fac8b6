foreach name : ['diagnose', 'failure_groups', 'findings', 'history']
  test('agent_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [diagnosis, cmocka]),
    suite: 'agent')
endforeach
