foreach name : ['diagnose', 'failure_groups', 'finding_changes', 'findings', 'history', 'service_findings',
  'tag_changes']
  test('agent_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [diagnosis, kube, cmocka]),
    suite: 'agent')
endforeach
