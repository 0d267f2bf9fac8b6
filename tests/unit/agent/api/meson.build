foreach name : ['api_request', 'event_backlog']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [api, cmocka]),
    suite: 'agent')
endforeach
