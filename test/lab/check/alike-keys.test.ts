/**
 * Tests the linearizability checker's error for a history (a record of calls) in which a call is
 * invoked with one key and completed with another. If the two keys look alike, the message must
 * point out the character that differs.
 */
import test from 'ava';
import { operationsOf } from '../../../src/lab/check/operation.ts';

const long = 'k'.repeat(80);

for (const [invoked, completed, ending] of [
  [
    'café',
    'cafe\u0301',
    'character 4 (U+0065 vs. U+00E9) because they use different Unicode normalization forms.',
  ],
  ['a', '\u0430', 'character 1 (U+0430 vs. U+0061).'],
  ['a', 'a\u200b', 'character 2 (U+200B vs. end of text).'],
  [`${long}1`, `${long}2`, 'character 81 (U+0032 vs. U+0031).'],
  ['a', 'b', "on line 1. Both events must have the same 'op' and 'key'."],
]) {
  test(`if a call completes with a different key than it was invoked with, the message ends with: ${ending}`, (t) => {
    const events = [
      { process: 1, type: 'invoke', op: 'get', key: invoked, time: 1 },
      { process: 1, type: 'ok', op: 'get', key: completed, time: 2, value: 1 },
    ];

    const { message } = t.throws(() => operationsOf(events), { code: 'RAFT_INVALID_HISTORY' });

    t.true(message.endsWith(ending), message);
  });
}
