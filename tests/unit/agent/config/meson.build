# Command lines are written as literals, which argv wants without const.
config_test_arguments = ['-Wno-write-strings',
  '-DDOCS_DIRECTORY="@0@"'.format(meson.project_source_root() / 'docs')]

foreach name : ['config', 'config_environment', 'config_expectations']
  test('test_' + name,
    executable('test_agent_' + name, 'test_' + name + '.c', dependencies: [agent, cmocka],
      c_args: config_test_arguments),
    suite: 'config')
endforeach
