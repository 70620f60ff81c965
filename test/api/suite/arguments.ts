/**
 * Tests that the store either understands an argument or rejects it, and never treats an
 * unrecognized one as empty. `../suite.ts` runs these tests on every kind of store.
 */
import { runInNewContext } from 'node:vm';
import { impostors, withGetters } from '../../support/odd-objects.ts';
import { all, codeOf, type Fact } from './stage.ts';

const refused = 'RAFT_INVALID_OPTION';

export function testArguments(fact: Fact): void {
  fact(
    'an id object, a date or a collection is rejected as a range or as options',
    async (t, { store }) => {
      await store.set('a', 1);
      const hidden = [new (class {})(), { [Symbol('id')]: 1 }, { prefix: undefined }, { limit: 0 }];

      for (const [at, odd] of [...impostors, ...hidden].entries()) {
        t.is(await codeOf(() => store.delete(odd)), refused, `${at}`);
        t.is(await codeOf(() => store.count(odd)), refused, `${at}`);
        t.is(await codeOf(() => store.watch(odd).next()), refused, `${at}`);
      }
      for (const [at, odd] of impostors.entries()) {
        t.is(await codeOf(() => store.set('a', 2, odd)), refused, `${at}`);
        t.is(await codeOf(() => store.get('a', odd)), refused, `${at}`);
        t.is(await codeOf(() => store.delete('a', odd)), refused, `${at}`);
      }

      t.is(await store.get('a', new (class {})()), 1);
    },
  );

  fact(
    'range and option fields are honored if they are inherited, getters, or from another realm',
    async (t, { store }) => {
      const foreign = (fields: object): object => Object.assign(runInNewContext('({})'), fields);
      const bare = (fields: object): object => Object.assign(Object.create(null), fields);

      for (const make of [withGetters, Object.create, foreign, bare]) {
        await store.setMany(Object.entries({ a1: 1, a2: 2, b: 3 }));
        const signal = AbortSignal.abort('ended');

        t.deepEqual(await all(store.keys(make({ prefix: 'a', reverse: true }))), ['a2', 'a1']);
        t.not(await codeOf(() => store.count({ limit: 1 }, make({ signal }))), 'done');
        t.like(await store.delete(make({ prefix: 'a' })), { deleted: 2 });
      }
      t.is(await store.count(foreign({})), 1);
    },
  );

  fact(
    'a malformed list, or a condition that a method does not support, is rejected instead of ignored',
    async (t, { store }) => {
      await store.set('a', 1);
      const calls = [
        () => store.getMany(Object('ab')),
        () => store.getMany(Array(2)),
        () => store.setMany([['a', 2, { ttlMs: 5_000 }]]),
        () => store.atomic().check({ key: 'b', ifRevision: 7 }).delete('a').commit(),
        () => store.atomic().check({ key: 'b' }, { key: 'a' }).delete('a').commit(),
        () => store.atomic().delete('a', { ifRevision: 0 }).commit(),
        () => store.transaction((tx) => tx.delete('a', { ifRevision: 0 })),
      ];

      for (const call of calls) t.is(await codeOf(call), refused, `${call}`);

      t.is(await store.get('a'), 1);
    },
  );

  fact(
    "delete({}) is rejected, and delete({ prefix: '' }) deletes all keys",
    async (t, { store }) => {
      await store.set('a', 1);

      for (const range of [{}, Object.create(null), runInNewContext('({})')]) {
        await t.throwsAsync(store.delete(range), { code: refused, message: /\{ prefix: '' \}/ });
        t.is(await codeOf(() => store.withLock('l', (locked) => locked.delete(range))), refused);
      }

      t.like(await store.delete({ prefix: '' }), { deleted: 1 });
    },
  );

  fact(
    'a write is rejected if an option such as once, lock or ifRevision is undefined or null',
    async (t, { store }) => {
      await store.set('a', 1);
      const [guards, expiring] = [
        ['once', 'lock'],
        ['once', 'lock', 'leaseId'],
      ];
      const writes = [
        [(own, it) => own.set('a', 2, it), [...expiring, 'ifRevision', 'ifAbsent', 'ifPresent']],
        [(own, it) => own.delete('a', it), [...guards, 'ifRevision']],
        [(own, it) => own.deleteMany(['a'], it), guards],
        [(own, it) => own.setMany([['a', 2]], it), expiring],
        [(own, it) => own.cas('a', 1, 2, it), expiring],
        [(own, it) => own.increment('a', 1, it), guards],
        [(own, it) => own.expire('a', 1, it), guards],
        [(own, it) => own.persist('a', it), guards],
        [(own, it) => own.atomic().delete('a').commit(it), guards],
        [(own, it) => own.atomic().set('a', 2, it).commit(), ['leaseId']],
        [(own, it) => own.transaction((tx) => tx.delete('a'), it), guards],
        [(own, it) => own.transaction((tx) => tx.set('a', 2, it)), ['leaseId']],
      ];
      const tryAll = async (own) => {
        for (const [write, names] of writes) {
          for (const name of names) {
            const missing = { [name]: undefined };
            for (const options of [missing, withGetters(missing), { [name]: null }]) {
              const error = await t.throwsAsync(async () => write(own, options), { code: refused });
              t.is(error.details.option, name, `${write}`);
            }
          }
        }
      };

      await tryAll(store);
      await store.withLock('l', tryAll);

      const once = { key: 'k', fingerprint: undefined };
      t.is(await codeOf(() => store.transaction((tx) => tx.delete('a'), { once })), refused);
      t.like(await store.entry('a'), { value: 1, version: 1 });
    },
  );

  fact(
    'breakLock() with an undefined token is rejected, and the holder keeps the lock',
    async (t, { store }) => {
      await using lock = await store.lock('l');

      t.is(await codeOf(() => store.breakLock('l', { token: undefined })), refused);

      t.true((await store.set('a', 1, { lock })).succeeded);
    },
  );

  fact(
    'an undefined option that is not a safeguard, such as timeoutMs, gets its default',
    async (t, { store }) => {
      const limits = { timeoutMs: undefined, signal: undefined };

      await store.set('a', 1, { ...limits, lock: [] });
      const second = await store.set('a', 2, { ifAbsent: true, ifRevision: undefined });
      await store.set('b', 1, { ttlMs: 60_000, leaseId: undefined, ifAbsent: false });

      t.false(second.succeeded);
      t.deepEqual(await all(store.keys({}, { ...limits, limit: undefined })), ['a', 'b']);
    },
  );
}
