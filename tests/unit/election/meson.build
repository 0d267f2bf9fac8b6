foreach name : ['test_election', 'test_job_health']
  test(name, executable(name, name + '.c', dependencies: [election, cmocka]), suite: 'election')
endforeach
