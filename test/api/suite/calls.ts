/**
 * Tests what all store calls have in common: their options, their outcomes, and what happens when
 * the store closes. `../suite.ts` runs these tests on every kind of store.
 *
 * After a write fails, `error.settle()` finds out whether it was applied ("done").
 */

import type { CallOptions, Store } from '../../../src/api/store.ts';
import { isRaftError } from '../../../src/base/errors.ts';
import { errorFor } from '../../../src/lab/faults/early-end.ts';
import { all, codeOf, type Fact } from './stage.ts';

const writes: readonly ((store: Store, options?: CallOptions) => Promise<unknown>)[] = [
  (store, options) => store.set('a', 1, options),
  (store, options) => store.delete('a', options),
  (store, options) => store.increment('n', 1, options),
  (store, options) => store.cas('a', 1, 1, options),
  (store, options) => store.setMany([['a', 1]], options),
  (store, options) => store.atomic().set('a', 1).commit(options),
  (store, options) => store.transaction((tx) => tx.set('a', 1), options),
  (store, options) => store.lease(options),
  (store, options) => store.lock('l', options),
];

/** How many of these writes accept `once: { session, serial }`. */
const namedWrites = 6;

const reads: readonly ((store: Store, options?: CallOptions) => Promise<unknown>)[] = [
  (store, options) => store.get('a', options),
  (store, options) => store.entry('a', options),
  (store, options) => store.getMany(['a', 'b'], options),
  (store, options) => store.count({}, options),
  (store, options) => all(store.entries({}, options)),
  (store, options) => all(store.keys({}, options)),
];

export function testCalls(fact: Fact): void {
  fact('every call rejects a misspelled or invalid option', async (t, { store }) => {
    const wrong = [
      { timeoutMs: 0 },
      { timeoutMs: 1.5 },
      { timeout: 5 },
      { signal: 1 },
      { node: 1 },
    ];

    for (const options of wrong) {
      for (const call of [...writes, ...reads]) {
        const code = await codeOf(() => call(store, options as CallOptions));
        t.is(code, 'RAFT_INVALID_OPTION', `${call} ${JSON.stringify(options)}`);
      }
    }
    for (const read of reads) {
      const options = { consistency: 'strong' } as CallOptions;
      t.is(await codeOf(() => read(store, options)), 'RAFT_INVALID_OPTION', `${read}`);
    }
    t.is(await store.count(), 0);
  });

  fact(
    'a write with once: { session, serial } is applied once, or rejected by a store that lacks sessions',
    async (t, { store, supports }) => {
      const once = (serial: number) => ({ once: { session: 'suite', serial } }) as CallOptions;
      await store.set('n', 1);

      for (const [at, write] of writes.slice(0, namedWrites).entries()) {
        const first = await write(store, once(at + 1)).catch((error: unknown) => error);
        const { revision } = await store.set('between', at);
        if (supports.namedWrites) {
          t.deepEqual(await write(store, once(at + 1)), first, `${write}`);
          t.is((await store.atomic().commit()).revision, revision, `${write}`);
        } else {
          t.true(isRaftError(first, 'RAFT_INVALID_OPTION'), `${write}`);
        }
      }
    },
  );

  fact('a call that names an unknown node fails with RAFT_UNKNOWN_NODE', async (t, { store }) => {
    for (const call of [...writes, ...reads]) {
      t.is(await codeOf(() => call(store, { node: 'nobody' })), 'RAFT_UNKNOWN_NODE', `${call}`);
    }
    t.is(await codeOf(() => store.watch('k', { node: 'nobody' }).next()), 'RAFT_UNKNOWN_NODE');
  });

  fact(
    'a call whose signal is already aborted rejects with the reason and has no effect',
    async (t, { store }) => {
      const reason = new Error('enough');
      const signal = AbortSignal.abort(reason);

      for (const call of [...writes, ...reads]) {
        t.is(await t.throwsAsync(call(store, { signal }), undefined, `${call}`), reason);
      }
      t.is(await store.count(), 0);
    },
  );

  fact(
    'a write that is aborted before its commit settles as not done, even if the abort reason says otherwise',
    async (t, { store }) => {
      const abort = new AbortController();
      await store.set('a', 'no number');

      const call = store.increment('a', 1, { once: 'sum', signal: abort.signal });
      abort.abort(errorFor('done'));

      const error = await t.throwsAsync(call);
      t.false((await error.settle()).done);
    },
  );

  fact(
    "lease and linearizable reads see the client's last write, while a stale read may miss it",
    async (t, { store }) => {
      await store.set('a', 1);

      t.is(await store.get('a', { consistency: 'lease' }), 1);
      t.is(await store.get('a', { consistency: 'linearizable' }), 1);
      t.true([1, undefined].includes(await store.get('a', { consistency: 'stale' })));
    },
  );

  fact('settle() never reports a wrong result for a write that timed out', async (t, { store }) => {
    const outcomes = await Promise.all(
      Array.from({ length: 200 }, async (_, at) => {
        try {
          await store.set(`k${at}`, at, { timeoutMs: 1 });
          return { at, done: true };
        } catch (error) {
          if (!isRaftError(error, 'RAFT_TIMEOUT')) throw error;
          const { outcome } = error.details;
          const settled = await error.settle().catch((failure: unknown) => failure);
          if (isRaftError(settled)) t.is(outcome, 'unknown');
          if (outcome === 'rejected') t.deepEqual(settled, { done: false, revision: undefined });
          return { at, done: undefined, ...(settled as { done?: boolean; revision?: number }) };
        }
      }),
    );
    await store.set('last', 1);

    for (const { at, done, ...settled } of outcomes) {
      const entry = await store.entry(`k${at}`);
      if (done !== undefined) t.is(entry !== undefined, done);
      if ('revision' in settled && done) t.is(entry?.revision, settled.revision);
    }
  });

  fact(
    "close() settles all pending calls, rejects later ones with RAFT_STOPPED, and doesn't affect other clients",
    async (t, stage) => {
      const { store } = stage;
      const other = await stage.open();
      await using _held = await store.lock('held');
      await store.set('b', 1);
      const entries = other.entries();
      await entries.next();
      const open = [
        ...[...writes, ...reads].map((call) => call(other)),
        other.watch({}).next(),
        other.lock('held'),
        other.transaction(() => new Promise(() => undefined)),
      ].map((call) => codeOf(() => call));

      await other.close();

      for (const code of await Promise.all(open))
        t.true(['done', 'RAFT_STOPPED'].includes(code), code);
      for (const call of [...writes, ...reads])
        t.is(await codeOf(() => call(other)), 'RAFT_STOPPED');
      t.is(await codeOf(() => other.watch({}).next()), 'RAFT_STOPPED');
      t.is(await codeOf(() => other.compact(1)), 'RAFT_STOPPED');
      await other.close();
      await other[Symbol.asyncDispose]();
      t.is(await store.get('b'), 1);
    },
  );
}
