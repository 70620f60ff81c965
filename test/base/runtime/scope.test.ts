/** Tests that a scope reaches its callback's work, and nothing else. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { currentScope, Scope } from '../../../src/base/runtime/scope.ts';

test("a scope reaches its callback but not its caller, and keeps the application's context", async (t) => {
  const request = new AsyncLocalStorage();
  const scope = new Scope({}, undefined);
  t.teardown(() => scope.end());
  const look = () => [currentScope() === scope, request.getStore()];
  const lookTwice = async () => [look(), await setImmediate().then(look)].flat();

  const [inside, beside] = await request.run('ann', () =>
    Promise.all([scope.run(lookTwice, undefined), lookTwice()]),
  );

  t.deepEqual(inside, [true, 'ann', true, 'ann']);
  t.deepEqual(beside, [false, 'ann', false, 'ann']);
});

test('a callback that throws synchronously leaves its caller outside the scope', (t) => {
  const scope = new Scope({}, undefined);
  t.teardown(() => scope.end());
  const fail = () => {
    throw new Error('failed');
  };

  t.throws(() => scope.run(fail, undefined), { message: 'failed' });
  t.is(currentScope(), undefined);
});
