# Built with clang alone: `make fuzz`.
fuzz_rooms = {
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
foreach name, room : fuzz_rooms
  executable('fuzz_' + name, 'fuzz_' + name + '.c', dependencies: room,
    link_args: '-fsanitize=fuzzer')
endforeach
