foreach name : ['event_handlers', 'handler_dir', 'handler_event', 'handler_progress',
    'handler_queue', 'handler_spec', 'invoke']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [handlers, cmocka],
      link_args: name == 'event_handlers' ? later_clock : []),
    suite: 'handlers')
endforeach

# These copies of the sources count their basic blocks: see basic_block_count.h.
counted = static_library('counted_handlers', handlers_sources,
  '../../../../src/base/text_map.c', '../../../../src/os/loop.c',
  c_args: '-fsanitize-coverage=trace-pc', dependencies: handlers)
test('test_handler_cost',
  executable('test_agent_handler_cost', 'test_handler_cost.c', link_whole: counted,
    dependencies: [handlers, cmocka]),
  suite: 'handlers')
