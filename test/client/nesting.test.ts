/**
 * Tests that a transaction started inside another one is rejected with RAFT_INVALID_OPTION, and that
 * merely concurrent ones are not.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { propertySeed } from '../support/seeds.ts';
import { Simulated } from './simulated.ts';

async function pause(microtasks: number): Promise<void> {
  for (let left = microtasks; left > 0; left -= 1) await undefined;
}

const verdictOf = (call: Promise<unknown>) =>
  call.then(
    () => 'done',
    (error) => error.code ?? error,
  );
const refused = 'RAFT_INVALID_OPTION';

const microtasks = fc.nat(5);
const caller = fc.record({
  before: microtasks,
  within: microtasks,
  reads: fc.boolean(),
  inner: fc.constantFrom('none', 'awaited', 'dropped'),
  ends: fc.constantFrom('well', 'throwing'),
});

test.serial(
  'among many concurrent transactions, exactly the nested ones are rejected @slow',
  async (t) => {
    using world = new Simulated();
    const { reader: store } = world;
    await world.run(store.set('ready', true));
    const kinds = new Set();

    const call = async ({ before, within, reads, inner, ends }, at: number) => {
      await pause(before);
      let nested: Promise<unknown> | undefined;
      const begin = () => {
        const promise = store.transaction(() => undefined);
        nested = verdictOf(promise);
        return promise.catch(() => undefined);
      };
      const code = async (tx) => {
        if (reads) await tx.get(`key/${at}`);
        for (let left = within; left > 0; left -= 1) await undefined;
        if (inner === 'awaited') await begin();
        if (inner === 'dropped') void begin();
        if (ends === 'throwing') throw 'thrown';
      };
      kinds.add(inner);
      return [await verdictOf(store.transaction(code)), await nested];
    };

    await fc.assert(
      fc.property(fc.array(caller, { minLength: 1, maxLength: 8 }), async (callers) => {
        const wanted = callers.map(({ inner, ends }) => [
          ends === 'well' ? 'done' : 'thrown',
          inner === 'none' ? undefined : refused,
        ]);
        t.deepEqual(await world.run(Promise.all(callers.map(call))), wanted);
      }),
      { seed: propertySeed(), numRuns: 150 },
    );
    t.is(kinds.size, 3);
  },
);

test.serial(
  'a callback that outlives its timeout still cannot write through the store',
  async (t) => {
    using world = new Simulated();
    const store = world.reader;
    const timedOut = Promise.withResolvers<void>();
    const late = Promise.withResolvers();
    const code = async () => {
      await timedOut.promise;
      late.resolve(verdictOf(store.set('a', 1)));
    };

    t.is(await world.run(verdictOf(store.transaction(code, { timeoutMs: 10 }))), 'RAFT_TIMEOUT');
    timedOut.resolve();

    t.is(await world.run(late.promise), refused);
  },
);
