/**
 * Tests `ignoreWording`, which lets an old release's tests pass when a message has only been
 * reworded.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { ignoreWording } from './fixtures/ignore-wording.ts';

const today = 'RAFT_TIMEOUT: The write timed out on n2 after 1,000 ms.';

/** Assertions that throw instead of failing this test. */
const old = {
  is: assert.equal,
  deepEqual: assert.deepEqual,
  regex: assert.match,
  throws: (error, { code, message }) => assert(error.code === code && message(error.message)),
};
ignoreWording(old, ['write timed']);

test('the assertions of an old test accept a reworded message', (t) => {
  t.notThrows(() => {
    old.is(today, 'no answer of n2 within 1000 ms');
    old.regex(today, /no answer of n[123] within \d{4} ms/);
    old.regex(today, /RAFT_TIMEOUT: no answer/);
    old.deepEqual([{ exitCode: 1, stderr: today }], [{ exitCode: 1, stderr: 'no answer' }]);
    old.throws({ code: 'A', message: today }, { code: 'A', message: /no answer/ });
  });
});

test('the assertions of an old test still reject different values, codes, numbers and node ids', (t) => {
  t.throws(() => old.is('a stored value', 'another stored value'));
  t.throws(() => old.is(today, ''));
  t.throws(() => old.is(today, 'no answer within 100 ms'));
  t.throws(() => old.regex(today, /no answer of n3/));
  t.throws(() => old.is('balsa: Cannot read properties of undefined', 'balsa: no such key'));
  t.throws(() => old.is(JSON.stringify({ done: true, why: today }, null, 2), '{"done":false}'));
  t.throws(() => old.is(`{"done":true,"why":"${today}"}`, '{"done":false}'));
  t.throws(() => old.regex(today, /RAFT_NO_QUORUM: no answer/));
  t.throws(() => old.deepEqual({ exitCode: 2, stderr: today }, { exitCode: 1, stderr: 'x' }));
  t.throws(() => old.throws({ code: 'B', message: today }, { code: 'A', message: 'x' }));
  t.throws(() => old.throws({ code: 'A', message: 'my own error' }, { code: 'A', message: 'x' }));
});
