# The libFuzzer targets, with the modules that each one links. `make fuzz` builds them with clang.
fuzz_targets = {
  'api': api,
  'config': agent,
  'core': [serf, swim_private],
  'dns': wire,
  'http': os,
  'keyring': agent,
  'kube': kube,
  'packet': wire,
  'rpc': rpc,
  'snapshot': serf,
  'stream': wire,
}
foreach name, module : fuzz_targets
  executable('fuzz_' + name, 'fuzz_' + name + '.c', dependencies: module,
    link_args: '-fsanitize=fuzzer')
endforeach
