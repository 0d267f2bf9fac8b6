wrapped = {'http': later_clock, 'service_manager': later_clock, 'tcp': later_clock,
  'udp': ['-Wl,--wrap=sendmmsg']}

foreach name : ['background', 'child', 'child_threads', 'files', 'http', 'http_response', 'interfaces',
    'persistent_file', 'loop', 'multicast', 'process', 'resolver', 'resolver_files', 'service_manager',
    'sockets', 'tcp', 'udp', 'unix_socket']
  test(name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [os, cmocka],
      link_args: wrapped.get(name, [])),
    suite: 'os')
endforeach
