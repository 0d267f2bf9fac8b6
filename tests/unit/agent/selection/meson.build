test('test_api_arguments',
  executable('test_api_arguments', 'test_api_arguments.c', dependencies: [selection, cmocka]),
  suite: 'agent')
