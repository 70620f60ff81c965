/** Tests queue calls inside a transaction callback that are not awaited, or that omit `{ tx }`. */

import { once } from 'node:events';
import { outside } from '../../../src/api/call-context.ts';
import { openQueue } from '../../../src/features/queue/index.ts';
import { codeOf } from '../../api/suite/stage.ts';
import { onTextStores } from '../adapters/stores.ts';

const refused = 'RAFT_INVALID_OPTION';

onTextStores(
  "a transaction's commit includes the queue calls that its callback did not await",
  async (t, store) => {
    const queue = openQueue(store, 'pending');
    await queue.add('old', { id: 'old' });

    await store.transaction((tx) => {
      const wrapper = { get: tx.get, set: tx.set, delete: tx.delete, increment: tx.increment };
      tx.set('order', 1);
      void queue.add('one', { tx });
      void queue.add('two', { tx, id: 'two', replace: true });
      void queue.addMany(['three'], { tx });
      void queue.remove('old', { tx });
      void openQueue(store, 'wrapped').add('four', { tx: wrapper as never });
    });

    const { jobs } = await queue.jobs('waiting');
    t.deepEqual(jobs.map(({ data }) => data).sort(), ['one', 'three', 'two']);
    t.is((await openQueue(store, 'wrapped').counts()).waiting, 1);
  },
);

onTextStores(
  'a failed add() fails its transaction, even if the callback handles the error',
  async (t, store) => {
    const queue = openQueue(store, 'failing');
    const add = (tx) => queue.add('job', { tx, priority: Number.NaN });
    const verdictOf = (code) =>
      codeOf(() =>
        store.transaction(async (tx) => {
          tx.increment('orders');
          await code(tx);
          await tx.count({ prefix: 'later' });
        }),
      );

    t.is(await verdictOf((tx) => void add(tx)), refused);
    t.is(await verdictOf((tx) => void add(tx).catch(() => undefined)), refused);
    t.is(await verdictOf((tx) => add(tx).catch(() => undefined)), refused);
    t.is(await verdictOf((tx) => Promise.allSettled([add(tx)])), refused);
    t.is(await store.get('orders'), undefined);
  },
);

onTextStores(
  'the commit of job.finish() includes an add() that its callback did not await',
  async (t, store) => {
    const [first, next] = [openQueue(store, 'first'), openQueue(store, 'next')];
    await first.add('job');

    await using worker = first.work((job) => job.finish((tx) => void next.add('job', { tx })));
    await once(worker, 'completed', { signal: AbortSignal.timeout(20_000) });

    t.is((await next.counts()).waiting, 1);
  },
);

onTextStores(
  'a queue call without tx is rejected inside a transaction, even if the callback does not await it',
  async (t, store) => {
    const queue = openQueue(store, 'outside');
    let background: Promise<unknown> | undefined;

    t.is(await codeOf(() => store.transaction(() => queue.add('awaited'))), refused);
    t.is(await codeOf(() => store.transaction(() => queue.counts())), refused);
    await store.transaction(() => {
      background = codeOf(() => queue.add('background'));
    });
    await store.transaction(() => outside(() => queue.add('independent')));

    t.is(await background, refused);
    t.deepEqual(
      (await queue.jobs('waiting')).jobs.map(({ data }) => data),
      ['independent'],
    );
  },
);
