import assert from 'node:assert/strict';
import test from 'ava';
import { ignoreWording } from './fixtures/ignore-wording.js';

const today = 'RAFT_TIMEOUT: The write timed out.';

/** Assertions that throw instead of failing this test. */
const old = {
  is: assert.equal,
  deepEqual: assert.deepEqual,
  regex: assert.match,
  throws: (error, { code, message }) => assert(error.code === code && message(error.message)),
};
ignoreWording(old, ['write timed']);

test('an old test accepts a reworded message', (t) => {
  t.notThrows(() => {
    old.is(today, 'no answer');
    old.regex(today, /RAFT_TIMEOUT: no answer/);
    old.deepEqual([{ exitCode: 1, stderr: today }], [{ exitCode: 1, stderr: 'no answer' }]);
    old.throws({ code: 'A', message: today }, { code: 'A', message: /no answer/ });
  });
});

test('an old test still compares everything else', (t) => {
  t.throws(() => old.is('a stored value', 'another stored value'));
  t.throws(() => old.is(today, ''));
  t.throws(() => old.is(`{"done":true,"why":"${today}"}`, '{"done":false}'));
  t.throws(() => old.regex(today, /RAFT_NO_QUORUM: no answer/));
  t.throws(() => old.deepEqual({ exitCode: 2, stderr: today }, { exitCode: 1, stderr: 'x' }));
  t.throws(() => old.throws({ code: 'B', message: today }, { code: 'A', message: 'x' }));
  t.throws(() => old.throws({ code: 'A', message: 'my own error' }, { code: 'A', message: 'x' }));
});
