foreach name : ['check_url', 'http', 'http_call', 'http_response']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [http, cmocka],
      link_args: name == 'http' ? later_clock : []),
    suite: 'http')
endforeach
