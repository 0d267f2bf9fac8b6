foreach name : ['dns_server', 'mdns', 'mdns_service']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [dns, cmocka],
      link_args: name == 'mdns' ? later_clock : []),
    suite: 'agent')
endforeach

foreach name : ['dns_answers', 'dns_records', 'dns_zone']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [dns, core_fixtures]),
    suite: 'agent')
endforeach

# These copies of the sources count their basic blocks: see basic_block_count.h.
counted_dns = static_library('counted_dns', dns_answer_sources,
  c_args: '-fsanitize-coverage=trace-pc', dependencies: dns)
test('test_dns_index',
  executable('test_dns_index', 'test_dns_index.c', link_whole: counted_dns,
    link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc'],
    dependencies: [dns, core_fixtures]),
  suite: 'agent')
