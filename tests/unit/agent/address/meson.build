foreach name : ['address_choice']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [address, cmocka]),
    suite: 'address')
endforeach
