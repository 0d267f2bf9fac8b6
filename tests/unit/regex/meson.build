foreach name : ['character_class', 'expression', 'nfa', 're2']
  test('test_' + name,
    executable('test_' + name, 'test_' + name + '.c', dependencies: [regex, cmocka]),
    suite: 'regex')
endforeach
