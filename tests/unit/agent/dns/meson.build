foreach name : ['dns_server', 'mdns', 'mdns_service']
  test('agent_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [dns, cmocka]),
    suite: 'agent')
endforeach
