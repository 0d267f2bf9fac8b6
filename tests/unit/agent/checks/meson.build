test('agent_check_target',
  executable('test_check_target', 'test_check_target.c', dependencies: [checks, cmocka]),
  suite: 'agent')
