/** Marked writes when several things go wrong in a row, which no real etcd does on request. */
import test from 'ava';
import { systemClock } from '../../src/clock.js';
import { RaftError } from '../../src/errors.js';
import type { Connection } from '../../src/etcd/connection.js';
import type { MarkedRequest } from '../../src/etcd/fate.js';
import { resolveEtcdOptions } from '../../src/etcd/options.js';
import { EtcdStore } from '../../src/etcd/store.js';

type Answer = (marked: MarkedRequest) => object;

/** A store whose etcd grants leases, and gives these answers to all other calls. */
function storeWith(...answers: Answer[]): EtcdStore & { readonly methods: string[] } {
  const methods: string[] = [];
  const connection = {
    clock: systemClock,
    restOf: (call: object) => () => call,
    call: async (
      method: string,
      _: object,
      call: { signal?: AbortSignal },
      marked: MarkedRequest,
    ) => {
      call.signal?.throwIfAborted();
      methods.push(method);
      return method === 'leaseGrant' ? { id: '1', ttl: 86_400 } : answers.shift()?.(marked);
    },
  };
  const store = new EtcdStore(
    connection as unknown as Connection,
    resolveEtcdOptions({ exactlyOnce: true }),
  );
  return Object.assign(store, { methods });
}

const markIsSet: Answer = () => {
  const kvs = [{ value: Buffer.alloc(0), modRevision: 7 }];
  return { succeeded: false, responses: [{ range: { kvs } }] };
};

/** The first attempt was done, but only its repeat is answered. */
const repeated: Answer = (marked) => {
  marked.isInDoubt = true;
  return markIsSet(marked);
};

const silence: Answer = () => {
  throw new RaftError('RAFT_TIMEOUT', 'no answer', { details: { outcome: 'rejected' } });
};

for (const [what, ...answers] of [
  ['its mark cannot be read', repeated, silence, markIsSet],
  ['its keys cannot be counted', repeated, markIsSet, silence],
] as const) {
  test(`a delete that was done is not called rejected if ${what}`, async (t) => {
    const error = await t.throwsAsync<RaftError>(storeWith(...answers).delete('a'));

    t.is(error.details.outcome, 'unknown');
    t.deepEqual(await error.settle(), { done: true, revision: 7 });
  });
}

test('a write in doubt stays so if its repeat finds that a lease has ended', async (t) => {
  const details = { outcome: 'unknown' } as const;
  const store = storeWith(() => {
    throw new RaftError('RAFT_WRONG_SERVER', 'requested lease not found', { details });
  });

  t.like(await t.throwsAsync(store.set('a', 1, { leaseId: 'abc' })), { details });
});

test('the signal of the first write does not abort the second one', async (t) => {
  const store = storeWith(() => ({ succeeded: true, responses: [] }));
  const signal = AbortSignal.abort();

  const ends = await Promise.allSettled([store.set('a', 1, { signal }), store.set('b', 1)]);

  t.like(ends, [{ status: 'rejected' }, { status: 'fulfilled' }]);
});

test('concurrent first writes ask for one lease', async (t) => {
  const done: Answer = () => ({ succeeded: true, responses: [] });
  const store = storeWith(done, done, done);

  await Promise.all(['a', 'b', 'c'].map((key) => store.set(key, 1)));

  t.deepEqual(store.methods, ['leaseGrant', 'txn', 'txn', 'txn']);
});
