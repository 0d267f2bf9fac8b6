foreach name : ['event_handlers', 'handler_dir', 'handler_event', 'handler_queue', 'handler_spec', 'invoke']
  test('agent_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [handlers, cmocka],
      link_args: name == 'event_handlers' ? later_clock : []),
    suite: 'handlers')
endforeach
