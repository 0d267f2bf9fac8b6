foreach name : ['lib_callback', 'lib_member', 'lib_rpc']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [lib, threads, cmocka],
      link_args: name == 'lib_member' ? ['-Wl,--wrap=serf_retry_join'] : []),
    suite: 'lib', timeout: 300)
endforeach
