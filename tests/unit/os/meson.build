wrapped = {'resolver': later_clock, 'service_manager': later_clock, 'tcp': later_clock, 'udp_yield': later_clock,
  'udp': ['-Wl,--wrap=sendmmsg'], 'udp_send_buffer': ['-Wl,--wrap=sendmmsg'],
  'child_threads': ['-Wl,--wrap=syscall'],
  'file_syncer': ['-Wl,--wrap=fdatasync'],
  'files_durability': ['-Wl,--wrap=fsync', '-Wl,--wrap=rename']}

foreach name : ['background', 'child', 'child_threads', 'file_syncer', 'files', 'files_durability', 'hosts_file',
    'interfaces', 'loop', 'multicast', 'persistent_file', 'process',
    'process_tree', 'resolver', 'resolver_settings', 'service_manager', 'sockets', 'tcp', 'udp', 'udp_send_buffer',
    'udp_yield', 'unix_socket']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [os, cmocka],
      link_args: wrapped.get(name, [])),
    suite: 'os')
endforeach
