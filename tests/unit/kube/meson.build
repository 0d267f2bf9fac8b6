wrapped = {
  'kube_api': [later_clock, '-Wl,--wrap=resolver_lookup'],
  'kube_discovery': later_clock,
}
foreach name : ['json_tree', 'kube_api', 'kube_discovery', 'kube_lists', 'kube_provider']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [kube, threads, cmocka],
      link_args: wrapped.get(name, [])),
    suite: 'kube')
endforeach

# Every allocation of the module under test goes through the wrappers in test_kube_allocation.c.
test('test_kube_allocation',
  executable('test_kube_allocation', 'test_kube_allocation.c',
    link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=strdup'],
    dependencies: [kube, threads, cmocka]),
  suite: 'kube', timeout: 300)
