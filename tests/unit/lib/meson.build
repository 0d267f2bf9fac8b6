patient_profile = '-Wl,--wrap=swim_config_local'
wrapped = {
  'lib_callback': patient_profile,
  'lib_embedding': '-Wl,--wrap=node_new',
  'lib_member': [patient_profile, '-Wl,--wrap=serf_retry_join'],
}
foreach name : ['lib_callback', 'lib_embedding', 'lib_member', 'lib_rpc']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [lib, threads, cmocka],
      link_args: wrapped.get(name, [])),
    suite: 'lib', timeout: 300)
endforeach

# pytest compiles these programs. This target only tells clang-tidy where their headers are.
static_library('embedding_programs', '../../support/sharded_cache.c', '../../support/rpc_calls.c',
  '../../packaging/libevent_program.c', '../../packaging/starved_program.c',
  include_directories: public_includes, build_by_default: false)
