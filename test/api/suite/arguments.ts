/** An argument is understood or refused. It never counts as empty because it cannot be read. */
import { runInNewContext } from 'node:vm';
import { mainProcess } from '../../../src/base/time/clock.js';
import { impostors, withGetters } from '../../support/odd-objects.js';
import { all, codeOf, type Fact } from './stage.js';

const refused = 'RAFT_INVALID_OPTION';

export function testArguments(fact: Fact): void {
  fact('an id, a date or a collection is no range, and no options', async (t, { store }) => {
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
  });

  fact('fields count if they are inherited, or of another realm', async (t, { store }) => {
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
  });

  fact('no part of a list or of a condition is ignored', async (t, { store }) => {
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
  });

  fact('delete({}) deletes all keys, and warns once', async (t, { store }) => {
    const { emitWarning } = process;
    const codes: string[] = [];
    Reflect.deleteProperty(mainProcess, Symbol.for('balsa has warned of delete({})'));
    process.emitWarning = (_, options) => void codes.push(options.code);
    t.teardown(() => void Object.assign(process, { emitWarning }));

    for (const [at, range] of [{ prefix: '' }, {}, runInNewContext('({})')].entries()) {
      await store.set('a', 1);

      t.like(await store.delete(range), { deleted: 1 });
      t.deepEqual(codes, at === 0 ? [] : ['BALSA_DELETE_ALL']);
    }
  });
}
