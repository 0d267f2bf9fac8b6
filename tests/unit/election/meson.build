foreach name : ['test_election', 'test_job_health', 'test_job_lease']
  test(name, executable(name, name + '.c', dependencies: [election, cmocka]), suite: 'election')
endforeach
