foreach name : ['metric_cluster', 'metric_page', 'metric_sinks', 'metrics']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [metrics, cmocka],
      link_args: name == 'metric_sinks' ? later_clock : []),
    suite: 'metrics')
endforeach
