foreach name : ['catch_up_warning', 'deploy_histories', 'deploy_stamp', 'installed_release', 'proxy_report',
  'release_version', 'rendezvous', 'service_tags']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', include_directories: '../wire',
      link_with: wire_test_support, dependencies: [model, cmocka]),
    suite: 'model')
endforeach
