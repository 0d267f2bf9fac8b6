foreach name : ['diagnose', 'failure_groups', 'finding_changes', 'findings', 'history', 'job_findings',
  'proxy_findings', 'service_findings', 'tag_changes']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [diagnosis, kube, cmocka]),
    suite: 'agent')
endforeach
