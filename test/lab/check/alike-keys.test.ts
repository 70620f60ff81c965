import test from 'ava';
import { operationsOf } from '../../../src/lab/check/operation.js';

const long = 'k'.repeat(80);

for (const [invoked, completed, ending] of [
  ['café', 'cafe\u0301', 'character 4: U+0065 and U+00E9, in two forms of Unicode'],
  ['a', '\u0430', 'character 1: U+0430 and U+0061'],
  ['a', 'a\u200b', 'character 2: U+200B and the end'],
  [`${long}1`, `${long}2`, 'character 81: U+0032 and U+0031'],
  ['a', 'b', '(line 1)'],
]) {
  test(`the error for the completion of another key ends with ${ending}`, (t) => {
    const events = [
      { process: 1, type: 'invoke', op: 'get', key: invoked, time: 1 },
      { process: 1, type: 'ok', op: 'get', key: completed, time: 2, value: 1 },
    ];

    const { message } = t.throws(() => operationsOf(events), { code: 'RAFT_INVALID_HISTORY' });

    t.true(message.endsWith(ending), message);
  });
}
