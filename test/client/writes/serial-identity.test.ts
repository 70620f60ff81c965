/**
 * Tests that a write with `once: { session, serial }` is identified by what it writes: a different
 * write with a used serial number is rejected, and a retry with other locks is the same write.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mock } from 'node:test';
import test from 'ava';
import { createCluster, deletion } from '../../../src/index.ts';
import { BatchWriter } from '../../../src/protocol/batch-writer.ts';

const small = { size: 1, threads: 0 };
const reused = { code: 'RAFT_INVALID_OPTION', message: /already used for a different write/ };
const numbered = (serial: number) => ({ once: { session: 'import', serial } });

/** Each function makes a different write. Beforehand, `a` is 1 and `b` is text. */
const writes = {
  set: (store, own) => store.set('a', 5, own),
  'set of another value': (store, own) => store.set('a', 6, own),
  'set of another key': (store, own) => store.set('c', 5, { ...own, keepTtl: true }),
  'set that fails': (store, own) => store.set('a', 5, { ...own, ifAbsent: true }),
  'set if present': (store, own) => store.set('a', 5, { ...own, ifPresent: true }),
  'set with an ended lease': (store, own) => store.set('d', 5, { ...own, leaseId: 'abc' }),
  setMany: (store, own) => store.setMany([['a', 5]], own),
  cas: (store, own) => store.cas('a', 1, 5, own),
  'cas that fails': (store, own) => store.cas('a', 2, 5, own),
  'cas that deletes': (store, own) => store.cas('a', 1, deletion, own),
  increment: (store, own) => store.increment('a', 2, own),
  'increment of text': (store, own) => store.increment('b', 2, own),
  delete: (store, own) => store.delete('a', own),
  'delete of no key': (store, own) => store.delete('c', own),
  'delete that fails': (store, own) => store.delete('a', { ...own, ifRevision: 1 }),
  'range delete': (store, own) => store.delete({ prefix: '' }, own),
  deleteMany: (store, own) => store.deleteMany(['a'], own),
  expire: (store, own) => store.expire('a', 60_000, own),
  persist: (store, own) => store.persist('a', own),
  atomic: (store, own) => store.atomic().set('a', 5).commit(own),
  'atomic that fails': (store, own) => store.atomic().check({ key: 'a' }).delete('a').commit(own),
  move: (store, own) => store.atomic().move({ prefix: 'a', limit: 1 }, 'x').commit(own),
  'another move': (store, own) => store.atomic().move({ prefix: 'a', limit: 1 }, 'y').commit(own),
};

const begin = (store) => store.atomic().set('a', 1).set('b', 'text').commit();
const endOf = (call) => call.catch(({ code, message }) => ({ code, message }));
const revisionOf = async (store) => (await store.atomic().commit()).revision;

/** Sends a write in the way of 0.8.0 and earlier, whose batches and responses have no identity. */
async function withoutIdentity(call) {
  const { finish } = BatchWriter.prototype;
  const replaced = mock.method(BatchWriter.prototype, 'finish', function (stamp) {
    return finish.call(this, stamp);
  });
  return await call().finally(() => replaced.mock.restore());
}

test.serial('a different write with a used serial number is rejected', async (t) => {
  await using store = await createCluster(small);
  const all = Object.entries(writes);

  for (const [at, [name, first]] of all.entries()) {
    await begin(store);
    await endOf(first(store, numbered(at + 1)));
    const revision = await revisionOf(store);

    for (const [other, write] of all.toSpliced(at, 1)) {
      await t.throwsAsync(write(store, numbered(at + 1)), reused, `${name}, then ${other}`);
    }
    t.is(await revisionOf(store), revision, name);
  }
});

test.serial('an atomic write may check newer revisions, but not set other values', async (t) => {
  await using store = await createCluster(small);
  const importPrice = async (price) => {
    const { revision = 0 } = (await store.entry('tea')) ?? {};
    return await store
      .atomic()
      .check({ key: 'tea', revision })
      .set('tea', price)
      .commit(numbered(1));
  };
  const first = await importPrice(400);

  t.deepEqual(await importPrice(400), first);
  await t.throwsAsync(importPrice(4), { ...reused, message: /once: \{ key, fingerprint \}/ });
  t.like(await store.entry('tea'), { value: 400, revision: first.revision });
});

test.serial('of two concurrent writes with one serial number, one is rejected', async (t) => {
  await using store = await createCluster(small);

  const ends = await Promise.all(['a', 'b'].map((key) => endOf(store.set(key, 1, numbered(1)))));

  t.like(ends, [{ succeeded: true }, { code: reused.code }]);
  t.deepEqual(await store.getMany(['a', 'b']), [1, undefined]);
});

for (const hasIdentity of [true, false]) {
  const origin = hasIdentity ? 'this release' : 'a release without identities';
  test.serial(`a retry with other locks gets the result that ${origin} cached`, async (t) => {
    const firstAttempt = (call) => endOf(hasIdentity ? call() : withoutIdentity(call));
    await using store = await createCluster(small);
    await using one = await store.lock('one');
    await using two = await store.lock('two');
    const fences = [{}, { lock: [] }, { lock: one }, { lock: [two, one] }];
    let serial = 0;

    for (const [name, write] of Object.entries(writes)) {
      for (const fence of fences) {
        await begin(store);
        const own = numbered(++serial);
        const first = await firstAttempt(() => write(store, { ...own, ...fence }));
        const { revision } = await begin(store);

        for (const other of fences) {
          t.deepEqual(await endOf(write(store, { ...own, ...other })), first, name);
        }
        t.is(await revisionOf(store), revision, name);
      }
    }
    // Only an identity tells these two writes apart.
    await firstAttempt(() => store.set('a', 1, numbered(++serial)));
    t.is(
      (await endOf(store.set('a', 2, numbered(serial)))).code,
      hasIdentity ? reused.code : undefined,
    );
  });
}

test.serial(
  'a range delete that an earlier release sent as one command can be retried',
  async (t) => {
    await using store = await createCluster(small);
    await begin(store);
    // This range has no reserved keys in it, so it is a single command, as every range used to be.
    const first = await withoutIdentity(() => store.delete({ gte: 'a', lt: 'b0' }, numbered(1)));
    await begin(store);

    t.deepEqual(await store.delete({ prefix: '' }, numbered(1)), first);
    t.is(await store.count(), 2);
  },
);

test.serial('a write that has lost its lock leaves its serial number free', async (t) => {
  await using store = await createCluster(small);
  const released = await store.lock('import');
  await released.release();
  // The holder of a lost lock may not know of the loss yet.
  const lost = { name: 'import', token: released.token, signal: new AbortController().signal };
  await using lock = await store.lock('import');
  const count = (lock) => store.increment('n', 1, { ...numbered(1), lock });

  await t.throwsAsync(count(lost), { code: 'RAFT_LEASE_ENDED' });

  t.deepEqual([await count(lock), await count(lost), await store.get('n')], [1, 1, 1]);
});

test.serial(
  'identities survive a restart and a backup, also those of state machine commands @slow',
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'balsa-'));
    t.teardown(() => rmSync(folder, { recursive: true }));
    const machine = new URL('../../releases/fixtures/list-machine.ts', import.meta.url);
    const options = { ...small, machines: { one: machine, two: machine } };
    const [dataDir, backup] = [join(folder, 'data'), join(folder, 'backup')];
    const play = async (store) => {
      const results = [
        await store.increment('n', 1, numbered(1)),
        await store.machine('one').submit('a', numbered(2)),
      ];
      await t.throwsAsync(store.increment('n', 2, numbered(1)), reused);
      await t.throwsAsync(store.machine('one').submit('b', numbered(2)), reused);
      await t.throwsAsync(store.machine('two').submit('a', numbered(2)), reused);
      return results;
    };
    await using original = await createCluster({ ...options, dataDir });
    const first = await play(original);
    await original.exportSnapshot(backup);
    await original.close();

    for (const source of [{ dataDir }, { restoreFrom: backup }]) {
      await using store = await createCluster({ ...options, ...source });
      await t.throwsAsync(store.set('n', 0, numbered(1)), reused);
      t.deepEqual(await play(store), first);
    }
  },
);
