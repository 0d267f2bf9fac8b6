test('test_http_call',
  executable('test_http_call', 'test_http_call.c', dependencies: [http_client, cmocka]),
  suite: 'http_client')
