/**
 * Tests the `timeoutMs` and `signal` options of the adapters and the queue, in virtual time. The
 * tests make their calls from the table of methods in calls.ts. After a write times out,
 * `error.settle()` finds out whether it was applied.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import * as queueEntry from '../../../src/features/queue/index.ts';
import { openStore, RaftError } from '../../../src/index.ts';
import { simulate } from '../../../src/lab/test/index.ts';
import {
  adapters,
  callAdapters,
  callQueue,
  type Ending,
  endingOf,
  notTimedOut,
  queue,
  queueFunctions,
} from './calls.ts';

const { openQueue } = queueEntry;
const timeoutMs = 1_000;
const session = { cookie: {} };

/**
 * Runs code on a store with `retry`. `freeze` disconnects it and returns a function to reconnect.
 */
async function withRetry(run): Promise<void> {
  await simulate({ seed: 1, faults: 'none', shrink: false }, (sim) =>
    sim.run('app', async () => {
      const store = await openStore({ retry: true });
      await store.set('first', 1);
      await run(store, () => sim.cutOff('app').release);
    }),
  );
}

function late(endings: readonly Ending[]): string[] {
  return endings.filter(({ tookMs }) => tookMs > timeoutMs + 5).map(({ name }) => name);
}

function outcomeOf(call: Promise<unknown>): Promise<unknown> {
  return call.then(
    () => 'done',
    (error) => `${error.code} ${error.details?.outcome}`,
  );
}

/** Wraps a store so that `around` intercepts the named methods, which can include `commit`. */
function wrapped(store, names: string[], around) {
  const atomic = () => {
    const write = store.atomic();
    const commit = write.commit.bind(write);
    const call = (...args) => around(() => commit(...args), args);
    return names.includes('commit') ? Object.assign(write, { commit: call }) : write;
  };
  return new Proxy(store, {
    get(_, name: string) {
      if (name === 'atomic') return atomic;
      const method = store[name]?.bind?.(store);
      return names.includes(name) ? (...args) => around(() => method(...args), args) : method;
    },
  });
}

test.serial(
  'the table in calls.ts covers every method of the adapters and the queue',
  async (t) => {
    await using store = await openStore({ size: 1, threads: 0 });

    for (const [name, { open, calls, others }] of Object.entries({ ...adapters, queue })) {
      const subject = open(store);
      const prototype = Object.getPrototypeOf(subject);
      const own = Object.getOwnPropertyDescriptors(
        name.startsWith('unstorage') ? subject : prototype,
      );
      const methods = Object.keys(own).filter((key) => typeof own[key].value === 'function');
      const known = [...Object.keys(calls), ...others, 'constructor'];
      const unknown = methods.filter((method) => !known.includes(method));
      t.deepEqual(unknown, [], name);
    }
    t.deepEqual(
      Object.keys(queueEntry).sort(),
      [...Object.keys(queueFunctions), 'openQueue', 'PermanentError'].sort(),
    );
  },
);

test.serial(
  'each call fails at its timeout if no node responds, and works afterwards @slow',
  async (t) => {
    await withRetry(async (store, freeze) => {
      const all = async (): Promise<Ending[]> =>
        (
          await Promise.all([callAdapters(store, timeoutMs), callQueue(store, { timeoutMs })])
        ).flat();
      const thaw = freeze();
      const frozen = await all();
      thaw();
      await sleep(5_000);
      const failed = (await all()).filter(({ error }) => error && error.code !== 'ENOENT');

      t.deepEqual([notTimedOut(frozen), late(frozen), failed], [[], [], []]);
    });
  },
);

test.serial(
  "the queue's default timeout applies to its calls, and each call can be aborted with a signal",
  async (t) => {
    await withRetry(async (store, freeze) => {
      const jobs = queue.open(store, timeoutMs);
      // The wait for a result has no default.
      const { result: _, ...limited } = queue.calls;
      const stop = new AbortController();
      freeze();

      const aborted = callQueue(store, { signal: stop.signal });
      const timed = await Promise.all(
        Object.entries(limited).map(([name, call]) => endingOf(name, () => call(jobs))),
      );
      stop.abort('enough');
      const endings = [...(await aborted), ...(await callQueue(store, { signal: stop.signal }))];

      t.deepEqual([notTimedOut(timed), late(timed)], [[], []]);
      t.deepEqual([...new Set(endings.map(({ error }) => error))], ['enough']);
    });
  },
);

test.serial(
  'a call that times out while the store is still opening is never applied',
  async (t) => {
    await withRetry(async (store) => {
      const { revision } = await store.atomic().commit();
      const opening = sleep(2 * timeoutMs, store);

      const endings = await callAdapters(opening, timeoutMs);
      const db = adapters['level'].open(opening, 10);
      const { cause } = await t.throwsAsync(db.open());
      const instance = await outcomeOf(adapters['unstorage'].open(opening, 10).getInstance());
      await sleep(5_000);
      await db.open();

      // abstract-level throws its own errors while the database is not open.
      const said = endings.map(({ error }) => error.details?.outcome ?? error.code.slice(-8));
      t.deepEqual([[...new Set(said)], late(endings)], [['rejected', 'NOT_OPEN'], []]);
      t.deepEqual([cause.code, instance], ['RAFT_TIMEOUT', 'RAFT_TIMEOUT rejected']);
      t.is(await db.get('a'), undefined);
      t.is((await store.atomic().commit()).revision, revision);
    });
  },
);

test.serial(
  'without timeoutMs, adapters pass no signal or timeout option to a wrapped store',
  async (t) => {
    await withRetry(async (store) => {
      const seen = [];
      const names = [
        'get',
        'getMany',
        'entry',
        'set',
        'delete',
        'increment',
        'transaction',
        'count',
      ];
      const spy = wrapped(store, names, (call, args) => {
        seen.push(...args.flatMap((one) => (one instanceof Object ? Object.keys(one) : [])));
        return call();
      });

      await Promise.all([callAdapters(spy, undefined), callQueue(spy, {})]);

      t.true(seen.includes('ttlMs'));
      t.false(seen.includes('signal') || seen.includes('timeoutMs'));
    });
  },
);

test.serial(
  "one timeout covers all steps of a call, and the outcome is 'unknown' if some steps have written @slow",
  async (t) => {
    await withRetry(async (store) => {
      const slow = wrapped(store, ['set'], async (call) => await sleep(600, await call()));
      const keyv = adapters['keyv'].open(slow, timeoutMs);
      // Each of these fills a group of writes.
      const entries = Array.from({ length: 27 }, (_, at) => ({
        key: `${at}`,
        value: 'x'.repeat(500_000),
      }));

      const outcome = await outcomeOf(keyv.setMany(entries));
      await sleep(5_000);

      t.deepEqual([outcome, await store.count({ prefix: 'keyv/' })], ['RAFT_TIMEOUT unknown', 18]);
    });
  },
);

test.serial(
  'a logout waits for an earlier save that timed out but may still be applied',
  async (t) => {
    await withRetry(async (store) => {
      // The save reaches the nodes after 2.5 s, by which time the client has timed out.
      const slow = new Proxy(store, {
        get: (_, name) =>
          name === 'transaction'
            ? (code, { signal }) => {
                const landed = sleep(2_500).then(() => store.transaction(code));
                const settle = () => landed.then(() => ({ done: true }));
                const options = { details: { outcome: 'unknown' }, settle };
                return new Promise((_, reject) => {
                  const error = () =>
                    new signal.reason.constructor('RAFT_TIMEOUT', 'late', options);
                  signal.addEventListener('abort', () => reject(error()));
                });
              }
            : store[name]?.bind?.(store),
      });
      const sessions = adapters['express-session'].open(slow, timeoutMs);

      const outcomes = [];
      outcomes.push(await outcomeOf(sessions.set('a', session)));
      outcomes.push(await outcomeOf(sessions.destroy('a')));
      outcomes.push(await outcomeOf(sessions.destroy('a')));
      await sleep(5_000);

      t.deepEqual(outcomes, ['RAFT_TIMEOUT unknown', 'RAFT_TIMEOUT rejected', 'done']);
      t.is(await sessions.get('a'), null);
    });
  },
);

test.serial(
  'rate limiter requests that are batched into one write each have their own timeout',
  async (t) => {
    await withRetry(async (store) => {
      const slow = wrapped(store, ['entry'], (call) => sleep(600).then(call));
      const limiter = adapters['express-rate-limit'].open(slow, timeoutMs);
      const hitAfter = (ms: number) =>
        sleep(ms)
          .then(() => limiter.increment('ann'))
          .then(
            ({ totalHits }) => totalHits,
            ({ details }) => details.outcome,
          );

      const hits = await Promise.all([0, 10, 500, 550].map(hitAfter));

      t.deepEqual(hits, [1, 'rejected', 2, 3]);
      t.is((await limiter.get('ann')).totalHits, 3);
    });
  },
);

test.serial(
  'the timeout applies to each step of an iterator, and a Level iterator can continue after a timeout',
  async (t) => {
    await withRetry(async (store, freeze) => {
      const db = adapters['level'].open(store, timeoutMs);
      const keyv = adapters['keyv'].open(store, timeoutMs);
      const keys = Array.from({ length: 34 }, (_, at) => `${100 + at}`);
      await db.batch(keys.map((key) => ({ type: 'put', key, value: '' })));
      await keyv.setMany(['a', 'b'].map((key) => ({ key, value: '' })));
      const iterator = db.keys();
      const read = await iterator.nextv(32);
      for await (const [key] of keyv.iterator()) read.push(await sleep(2 * timeoutMs, key));

      const thaw = freeze();
      const outcome = await outcomeOf(iterator.next());
      thaw();
      await sleep(5_000);
      read.push(...(await iterator.all()));
      freeze();
      const pending = [db.put('a', '1'), db.iterator().next()].map(outcomeOf);
      const closed = await endingOf('close', () => db.close());
      await Promise.all(pending);

      t.is(outcome, 'RAFT_TIMEOUT rejected');
      t.deepEqual(read, [...keys.slice(0, 32), 'a', 'b', ...keys.slice(32)]);
      t.deepEqual([closed.error, late([closed])], [undefined, []]);
    });
  },
);

test.serial(
  'aborting or timing out one add() does not affect others in the same commit',
  async (t) => {
    await withRetry(async (store) => {
      const slow = wrapped(store, ['commit'], (call) => sleep(2_000).then(call));
      const jobs = openQueue(slow, 'q');
      const stop = new AbortController();

      const sent = jobs.add('sent', { callTimeoutMs: 500 }).catch((error) => error);
      const adds = [jobs.add('beside'), jobs.add('aborted', { signal: stop.signal })];
      stop.abort(new Error('no'));
      const early = adds.map(outcomeOf);
      await sleep(100);
      const later = [
        jobs.add('behind', { callTimeoutMs: 500 }),
        jobs.add('last', { timeoutMs: 1 }),
      ];
      const outcomes = await Promise.all([...early, ...later.map(outcomeOf)]);

      t.deepEqual(outcomes, ['done', 'undefined undefined', 'RAFT_TIMEOUT rejected', 'done']);
      t.is((await sent).details.outcome, 'unknown');
      t.true((await (await sent).settle()).done);
      const stored = (await jobs.jobs('waiting')).jobs.map(({ data }) => data);
      t.deepEqual(stored, ['sent', 'beside', 'last']);
    });
  },
);

test.serial(
  'settle() reports whether an add() with replace: true was applied after it timed out',
  async (t) => {
    await withRetry(async (store) => {
      let isFull = false;
      const full = new RaftError('RAFT_OVERLOADED', 'Full.', { details: { outcome: 'rejected' } });
      const slow = wrapped(store, ['commit'], (call) =>
        sleep(2_000).then(() => (isFull ? Promise.reject(full) : call())),
      );
      const jobs = openQueue(slow, 'q');
      const replace = (data) =>
        jobs.add(data, { id: 'a', replace: true, callTimeoutMs: 500 }).catch((error) => error);
      await jobs.add('first', { id: 'a' });

      const sent = [replace('superseded'), replace('sent')];
      await sleep(100);
      const errors = await Promise.all([...sent, replace('behind')]);
      const settled = await Promise.all(errors.map((error) => error.settle()));
      const { revision } = await store.set('next', 1);
      isFull = true;
      const failed = await replace('failed');

      const applied = { done: true, revision: revision - 1 };
      t.deepEqual(settled, [applied, applied, { done: false, revision: undefined }]);
      t.is(failed.details.outcome, 'unknown');
      t.false((await failed.settle()).done);
      t.is((await jobs.job('a')).data, 'sent');
    });
  },
);

test.serial(
  'when addMany() times out, details.addedCount reports how many jobs were added',
  async (t) => {
    await withRetry(async (store) => {
      const slow = wrapped(store, ['commit'], (call) => sleep(600).then(call));
      const jobs = openQueue(slow, 'q', { callTimeoutMs: timeoutMs });

      const { details } = await t.throwsAsync(jobs.addMany(Array(4).fill('x'.repeat(520_000))));
      await sleep(5_000);

      t.like(details, { outcome: 'unknown', addedCount: 1 });
      t.is((await jobs.counts()).waiting, 2);
    });
  },
);

test.serial(
  'an add() that times out inside a transaction fails the transaction, and adds no job later',
  async (t) => {
    await withRetry(async (store, freeze) => {
      const jobs = openQueue(store, 'q');

      const outcome = await outcomeOf(
        store.transaction(async (tx) => {
          const thaw = freeze();
          await outcomeOf(jobs.add(1, { tx, callTimeoutMs: timeoutMs }));
          thaw();
          await sleep(5_000);
        }),
      );

      t.deepEqual([outcome, (await jobs.counts()).waiting], ['RAFT_TIMEOUT rejected', 0]);
    });
  },
);

test.serial(
  'job.finish() and worker.close() stop waiting at their timeouts if no node responds @slow',
  async (t) => {
    await withRetry(async (store, freeze) => {
      const jobs = openQueue(store, 'q', { callTimeoutMs: timeoutMs });
      await jobs.add(1);
      let worker: ReturnType<typeof jobs.work>;
      const job = await new Promise((resolve) => {
        const handler = (one) => new Promise(() => resolve(one));
        worker = jobs.work(handler, { leaseTtlMs: 60_000 }).on('error', () => {});
      });
      freeze();

      const endings = [];
      for (const bounds of [undefined, { timeoutMs: 300 }, { signal: AbortSignal.abort('no') }]) {
        endings.push(await endingOf('finish', () => job.finish(() => {}, bounds)));
      }
      const closed = await endingOf('close', () => worker.close({ timeoutMs }));

      const said = endings.map(({ error }) => error.details?.timeoutMs ?? error);
      t.deepEqual(said, [timeoutMs, 300, 'no']);
      t.deepEqual([closed.error, closed.tookMs <= timeoutMs + 2_005], [undefined, true]);
    });
  },
);

test.serial('an invalid timeout or signal is rejected', async (t) => {
  await using store = await openStore({ size: 1, threads: 0 });
  const refused = { code: 'RAFT_INVALID_OPTION' };

  for (const bad of [0, -1, 1.5, '1000', Number.NaN, Infinity, 86_400_001, null]) {
    for (const { open } of [...Object.values(adapters), queue]) {
      t.throws(() => open(store, bad), refused);
    }
    for (const bounds of [{ timeoutMs: bad }, { signal: bad }, { timeout: 5 }]) {
      const codes = (await callQueue(store, bounds)).map(({ error }) => error?.code);
      t.deepEqual([...new Set(codes)], [refused.code]);
    }
  }
  t.deepEqual(await Promise.all([store].map(queueEntry.listQueues)), [[]]);
});
