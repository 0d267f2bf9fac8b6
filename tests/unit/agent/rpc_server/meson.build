foreach name : ['member_record', 'members_filter']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [rpc_server, cmocka]),
    suite: 'rpc_server', timeout: 120)
endforeach
# The member behind the server is made up: its functions come before those of the library.
foreach name : ['rpc_gaps', 'rpc_limits', 'rpc_server', 'rpc_unread']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', 'server_fixture.c',
      dependencies: [rpc_server, cmocka],
      link_args: name == 'rpc_unread' ? later_clock : []),
    suite: 'rpc_server', timeout: 120)
endforeach
