# The libFuzzer targets, with the modules that each one links. `make fuzz` builds them with clang.
fuzz_targets = {
  'api': api,
  'check': checks,
  'client': cli,
  'config': agent,
  'core': [serf, swim_private],
  'cron': cron,
  'dns': wire,
  'dns_server': dns,
  'encryption': wire,
  'events': serf,
  'expression': regex,
  'http': http,
  'keyring': agent,
  'kube': kube,
  'mdns': dns,
  'packed_meta': wire,
  'packet': wire,
  'rpc': rpc,
  'snapshot': serf,
  'stream': wire,
  'template': cli,
  'text': agent,
  'token': cli,
}
foreach name, module : fuzz_targets
  if get_option('fuzzers')
    executable('fuzz_' + name, 'fuzz_' + name + '.c', dependencies: module,
      link_args: '-fsanitize=fuzzer')
  else
    # Only the sanitized build replays the seeds. In the others, the target tells clang-tidy where its headers are.
    replay = executable('replay_' + name, 'fuzz_' + name + '.c', 'replay.c', dependencies: module,
      link_args: fast_linker, build_by_default: false)
    if get_option('b_sanitize').contains('address')
      test('replay_' + name, replay, args: meson.current_source_dir() / 'corpus' / name, suite: 'fuzz')
    endif
  endif
endforeach
