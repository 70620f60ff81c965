/**
 * Tests that a transaction started inside another one is rejected with RAFT_INVALID_OPTION, that
 * merely concurrent ones are not, and that telling them apart is cheap. Nesting is detected with a
 * stack trace, which is expensive, so the client must avoid capturing one in the common case.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { propertySeed } from '../support/seeds.js';
import { Simulated } from './simulated.js';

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
  inner: fc.constantFrom('none', 'awaited', 'dropped', 'through another store'),
  ends: fc.constantFrom('well', 'throwing'),
});

test.serial(
  'among many concurrent transactions, exactly the nested ones are rejected @slow',
  async (t) => {
    using world = new Simulated();
    const { reader: store, writer: other } = world;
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
        if (inner === 'through another store') {
          await other.transaction(async () => {
            await pause(within);
            await begin();
          });
        }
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
    t.is(kinds.size, 4);
  },
);

test.serial(
  'the callback of a timed-out transaction may start a new one, and real nesting is still detected',
  async (t) => {
    using world = new Simulated();
    const store = world.reader;
    let goOn = () => {};
    let late: Promise<unknown> | undefined;
    const code = async () => {
      await new Promise<void>((resolve) => (goOn = resolve));
      late = verdictOf(store.transaction(() => undefined));
    };

    const first = await world.run(verdictOf(store.transaction(code, { timeoutMs: 10 })));
    const second = store.transaction(async () => {
      goOn();
      await pause(10);
      await store.transaction(() => undefined);
    });

    t.is(await world.run(verdictOf(second)), refused);
    t.deepEqual([first, await late], ['RAFT_TIMEOUT', 'done']);
  },
);

test.serial(
  'concurrent transactions capture no stack trace, even after earlier ones have failed',
  async (t) => {
    using world = new Simulated();
    const store = world.reader;
    await world.run(store.set('ready', true));
    const stuck = store.transaction(() => new Promise(() => {}), { timeoutMs: 10 });
    await world.run(Promise.allSettled([stuck, store.transaction(() => Promise.reject())]));
    const own = Object.getOwnPropertyDescriptor(Error, 'stackTraceLimit');
    let changes = 0;
    const spy = { get: () => own.value, set: () => (changes += 1), configurable: true };
    const add = (key: string) => async (tx) => tx.set(key, ((await tx.get(key)) ?? 0) + 1);
    const loop = async (key: string) => {
      for (let left = 3; left > 0; left -= 1) await store.transaction(add(key));
    };

    Object.defineProperty(Error, 'stackTraceLimit', spy);
    try {
      await world.run(Promise.all(['a', 'b', 'c'].map(loop)));
    } finally {
      Object.defineProperty(Error, 'stackTraceLimit', own);
    }

    t.is(changes, 0);
    t.deepEqual(await world.run(store.getMany(['a', 'b', 'c'])), [3, 3, 3]);
  },
);
