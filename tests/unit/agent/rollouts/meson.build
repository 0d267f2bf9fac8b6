test('test_turn_record', executable('test_turn_record', 'test_turn_record.c', dependencies: [rollouts, cmocka]),
  suite: 'agent')
test('test_release_verdicts',
  executable('test_release_verdicts', 'test_release_verdicts.c', dependencies: [rollouts, cmocka]),
  suite: 'agent')
test('test_participant', executable('test_participant', 'test_participant.c', dependencies: [rollouts, cmocka]),
  suite: 'agent')
