/**
 * Tests that watches deliver every change once, in order and in whole revisions, and can be
 * resumed. `../suite.ts` runs these tests on every kind of store.
 */
import type { Change, RevisionChanges, Store } from '../../../src/api/store.ts';
import { all, codeOf, type Fact, inShort, setAll, until } from './stage.ts';

/** Writes of all kinds from one client, in a random-looking order that is always the same. */
async function writeMuch(store: Store, name: string, count: number): Promise<void> {
  const key = (at: number): string => `${'abcdefgh'[(at * 7) % 8]}/${at % 3}`;
  const kinds = [
    (at: number) => store.set(key(at), `${name}${at}`),
    (at: number) =>
      store.setMany([
        [key(at), at],
        [`${key(at)}/x`, at],
      ]),
    (at: number) => store.delete(key(at)),
    (at: number) => store.delete({ prefix: key(at).slice(0, 2) }),
    (at: number) =>
      store
        .atomic()
        .delete(key(at))
        .set(`z${key(at)}`, at)
        .commit(),
    (at: number) => store.cas(key(at), undefined, at),
    (at: number) => store.increment(`n/${name}`, at),
  ];
  for (let at = 0; at < count; at++) await kinds[(at * 5) % kinds.length]?.(at);
}

/** What the changes leave in the store, by key. */
function replay(revisions: readonly RevisionChanges[]): Map<string, Change> {
  const state = new Map<string, Change>();
  for (const change of revisions.flatMap(({ changes }) => changes)) {
    if (change.type === 'set') state.set(change.key, change);
    else state.delete(change.key);
  }
  return state;
}

export function testWatches(fact: Fact, longFact: Fact): void {
  fact(
    'a watch delivers every change in its range that is made after watch() is called',
    async (t, { store }) => {
      await store.set('a', 0);

      const watch = store.watch({ prefix: 'a' });
      const first = await store.set('a', 1);
      await store.set('b', 1);
      await store.set('a/b', 2);
      const last = await store.delete({ prefix: '' });

      const seen = await until(watch, 'a/b');
      seen.push(...(await until(watch, 'a/b')));
      t.deepEqual(seen.map(inShort), ['a=1', 'a/b=2', '-a -a/b']);
      t.deepEqual(seen[0], {
        revision: first.revision,
        changes: [
          {
            type: 'set',
            key: 'a',
            value: 1,
            version: 2,
            createRevision: first.revision - 1,
            revision: first.revision,
            leaseId: undefined,
          },
        ],
      });
      t.deepEqual(seen[2]?.changes[0], {
        type: 'delete',
        key: 'a',
        value: undefined,
        revision: last.revision,
      });
      await watch.return?.();
    },
  );

  fact('a watch of one key delivers no changes to other keys', async (t, { store }) => {
    const watch = store.watch('a');
    await setAll(store, [
      ['a\0', 0],
      ['a', 1],
      ['aa', 2],
      ['A', 3],
      ['a', 4],
    ]);

    t.deepEqual(
      [await watch.next(), await watch.next()].map(({ value }) => inShort(value)),
      ['a=1', 'a=4'],
    );
    await watch.return?.();
  });

  fact(
    'with three concurrent writers, a watch delivers every revision once, whole and in order',
    async (t, stage) => {
      const { store, supports } = stage;
      const clients = [store, await stage.open(), await stage.open()];
      const watch = store.watch({});
      const part = store.watch({ gte: 'c', lt: 'f' });

      await Promise.all(clients.map((client, at) => writeMuch(client, `client ${at} `, 120)));
      await store.set('d/end', 1);

      const seen = await until(watch, 'd/end');
      const revisions = seen.map(({ revision }) => revision);
      t.deepEqual(
        revisions,
        [...new Set(revisions)].sort((a, b) => a - b),
      );
      // No revision is missing: each one that the store has taken has changed something.
      if (supports.visibleRevisions) {
        t.is(revisions.length, (revisions.at(-1) ?? 0) - (revisions[0] ?? 0) + 1);
      }
      for (const { revision, changes } of seen) {
        t.is(new Set(changes.map(({ key }) => key)).size, changes.length);
        for (const change of changes) t.is(change.revision, revision);
      }
      const expected = new Map<string, Change>();
      for await (const entry of store.entries()) expected.set(entry.key, { type: 'set', ...entry });
      const byKey = ([a]: [string, Change], [b]: [string, Change]): number => (a < b ? -1 : 1);
      t.deepEqual([...replay(seen)].sort(byKey), [...expected]);
      const inPart = seen
        .map(({ revision, changes }) => {
          return { revision, changes: changes.filter(({ key }) => key >= 'c' && key < 'f') };
        })
        .filter(({ changes }) => changes.length > 0);
      t.deepEqual(await until(part, 'd/end'), inPart);
      await Promise.all([watch.return?.(), part.return?.()]);
    },
  );

  fact(
    'a watch can resume from any revision without gaps or duplicates @slow',
    async (t, { store }) => {
      const { revision } = await store.set('start', 1);
      await writeMuch(store, 'client ', 60);
      await store.set('end', 1);
      const whole = await until(store.watch({}, { since: revision }), 'end');

      t.is(whole[0]?.revision, revision + 1);
      for (const [at, { revision: since }] of whole.slice(0, -1).entries()) {
        const watch = store.watch({}, { since });
        t.deepEqual(await until(watch, 'end'), whole.slice(at + 1));
        await watch.return?.();
      }
    },
  );

  fact(
    'a snapshot read plus a watch from its revision reconstructs the current state @slow',
    async (t, { store, open }) => {
      const writing = writeMuch(await open(), 'client ', 200);
      for (let count = 0; count < 10; count++) {
        const { revision } = await store.set('mark', count);
        const state = new Map(
          (await all(store.entries({}, { revision }))).map((e) => [e.key, e.value]),
        );
        const { revision: last } = await store.set('mark', 'end');
        const watch = store.watch({}, { since: revision });
        for (const { changes } of await until(watch, 'mark')) {
          for (const { type, key, value } of changes) {
            if (type === 'set') state.set(key, value);
            else state.delete(key);
          }
        }
        await watch.return?.();
        const now = await all(store.entries({}, { revision: last }));
        t.deepEqual(
          new Map([...state].sort(([a], [b]) => (a < b ? -1 : 1))),
          new Map(now.map((e) => [e.key, e.value])),
        );
      }
      await writing;
    },
  );

  longFact(
    'a slow watch consumer misses nothing, and does not delay another watch',
    async (t, { store }) => {
      const slow = store.watch('n');
      const fast = store.watch('n');

      for (let count = 1; count <= 1_000; count++) {
        await store.set('n', count);
        const { value } = await fast.next();
        t.is(value.changes[0]?.value, count);
      }

      for (let count = 1; count <= 1_000; count++) {
        const { value } = await slow.next();
        t.is(value.changes[0]?.value, count);
      }
      await Promise.all([slow.return?.(), fast.return?.()]);
    },
  );

  fact(
    'a watch from a compacted revision fails with RAFT_COMPACTED, which names the oldest available one',
    async (t, { store }) => {
      const { revision: first } = await store.set('a', 1);
      await store.set('a', 2);
      const upToDate = store.watch('a');
      const next = upToDate.next();
      await store.set('b', 1);
      const { revision } = await store.set('b', 2);
      await store.compact(revision);

      const error = await t.throwsAsync(store.watch('a', { since: first }).next());

      t.like(error, { code: 'RAFT_COMPACTED', details: { revision } });
      const resumed = store.watch('a', { since: revision });
      await store.set('a', 3);
      t.is(inShort((await next).value), 'a=3');
      t.is(inShort((await resumed.next()).value), 'a=3');
      await Promise.all([upToDate.return?.(), resumed.return?.()]);
    },
  );

  fact(
    'a watch from a future revision fails with RAFT_INVALID_OPTION, as a read does',
    async (t, { store }) => {
      const { revision } = await store.set('a', 0);

      const watch = store.watch('a', { since: revision + 1_000 });

      const expected = { code: 'RAFT_INVALID_OPTION', message: /does not exist yet/ };
      t.like(await t.throwsAsync(watch.next(), expected), { details: { option: 'since' } });
      await t.throwsAsync(store.get('a', { revision: revision + 1_000 }), expected);
    },
  );

  fact(
    'a watch can start from a revision that only another client has seen',
    async (t, { store, open }) => {
      const other = await open();
      const { revision } = await other.set('a', 0);

      const watch = store.watch('a', { since: revision });
      await other.set('a', 1);

      t.is(inShort((await watch.next()).value), 'a=1');
      await watch.return?.();
    },
  );

  fact("an aborted watch rejects with the signal's reason", async (t, { store }) => {
    const reason = new Error('enough');
    const controller = new AbortController();
    const watch = store.watch({}, { signal: controller.signal });
    const next = watch.next();

    controller.abort(reason);

    t.is(await t.throwsAsync(next), reason);
    t.true((await watch.next()).done);
    const late = store.watch({}, { signal: controller.signal });
    t.is(await t.throwsAsync(late.next()), reason);
  });

  fact('a loop over a watch can exit early with break or an exception', async (t, { store }) => {
    await store.set('a', 1);
    const { revision } = await store.set('a', 2);
    const watch = store.watch('a', { since: revision - 2 });

    for await (const { changes } of watch) {
      t.is(changes[0]?.value, 1);
      break;
    }
    t.true((await watch.next()).done);
    const thrown = async (): Promise<void> => {
      for await (const _ of store.watch('a', { since: revision - 2 })) throw new Error('mine');
    };
    t.is(await codeOf(thrown), 'Error: mine');
  });

  fact('return() resolves a pending next() as done', async (t, { store }) => {
    const watch = store.watch('a');
    const next = watch.next();

    await watch.return?.();

    t.true((await next).done);
    t.true((await watch.next()).done);
  });

  fact('a watch with an empty range or an invalid option is rejected', async (t, { store }) => {
    const wrong = [
      () => store.watch({ gte: 'a', lt: 'a' }).next(),
      () => store.watch({}, { since: -1 }).next(),
      () => store.watch({}, { sinc: 1 } as never).next(),
    ];

    for (const call of wrong) t.is(await codeOf(call), 'RAFT_INVALID_OPTION', `${call}`);
  });
}
