/**
 * Tests a queue on store wrappers that forward only the public methods of a store, its atomic
 * writes and its transactions. The queue calls `info()`, if available, to learn the store's codec
 * and limits.
 */
import test from 'ava';
import { methodTable } from '../../../src/api/method-table.ts';
import { listQueues, openQueue, queuePrometheus } from '../../../src/features/queue/index.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { openStore } from '../../../src/index.ts';
import { onEachStore } from '../adapters/stores.ts';
import { drained, none, virtually } from './helpers.ts';

const txMethods = ['get', 'getMany', 'entries', 'keys', 'count', 'set', 'delete', 'increment'];

/** `told` lists the objects that pass on `info`: 'store', 'atomic' and 'tx'. */
function wrap(store, told: string[] = []) {
  const pass = (object, kind: string, names: string[]) => {
    const passed = told.includes(kind) ? [...names, 'info'] : names;
    return Object.fromEntries(passed.map((name) => [name, (...args) => object[name](...args)]));
  };
  const atomic = () => {
    const write = store.atomic();
    const wrapper = pass(write, 'atomic', ['commit']);
    for (const name of ['check', 'set', 'delete', 'increment', 'move']) {
      wrapper[name] = (...args) => write[name](...args) && wrapper;
    }
    return wrapper;
  };
  const names = Object.keys(methodTable).filter((name) => name !== 'info');
  return {
    ...pass(store, 'store', names),
    atomic,
    transaction: (run, options) =>
      store.transaction((tx) => run(pass(tx, 'tx', txMethods)), options),
  };
}

async function open(t, options = {}) {
  const store = await openStore({ size: 1, threads: 0, ...options });
  t.teardown(() => store.close());
  return store;
}

/**
 * Runs more jobs than fit in one etcd commit, one that is added in a transaction, and one that
 * fails.
 */
async function runJobs(t, wrapper): Promise<void> {
  const queue = openQueue(wrapper, 'q');
  const numbers = Array.from({ length: 140 }, (_, at) => at);
  await queue.addMany(numbers);
  await wrapper.transaction((tx) => queue.add('finish', { tx, id: 'own' }));
  await queue.add('fail', { attemptsMax: 1 });

  const started = [];
  const run = async ({ data, finish }) => {
    started.push(data);
    if (data === 'fail') throw new Error('no mail server');
    if (data === 'finish') await finish((tx) => queue.add('last', { tx, priority: -1 }));
  };
  const worker = queue.work(run, { concurrency: 200 });
  await drained(queue);
  await worker.close();

  t.deepEqual(started, [...numbers, 'finish', 'fail', 'last']);
  t.deepEqual(await queue.counts(), { ...none, failed: 1 });
  t.deepEqual(await listQueues(wrapper, { timeoutMs: 60_000 }), ['q']);
  t.regex(await queuePrometheus(wrapper), /queue="q",state="failed"\} 1/);
}

onEachStore('a queue works on a wrapper that forwards info()', (t, store) =>
  runJobs(t, wrap(store, ['store'])),
);

for (const codec of ['balsa', 'json']) {
  test(`a queue works on a wrapper that has no info() method (${codec})`, async (t) => {
    await runJobs(t, wrap(await open(t, { codec })));
  });
}

test("the queue uses atomic().info() if the wrapper's own info is missing or invalid", async (t) => {
  const store = await open(t, { codec: 'json', valueBytesMax: 4_096 });
  const others = [
    undefined,
    'a wrapper',
    () => null,
    () => ({ ...store.info(), codec: 'toString' }),
    () => ({ ...store.info(), operationsMax: '9' }),
    () => ({ ...store.info(), client: undefined }),
    () => Promise.reject(new Error('not mocked')),
    (line) => line.trim(),
  ];

  for (const info of others) {
    t.deepEqual(traitsOf({ ...wrap(store, ['atomic']), info }), traitsOf(store));
  }
  t.like(traitsOf(store), { isEtcd: false, valueBytesMax: 4_096 });
});

test("without info(), the queue assumes the default size limits and etcd's operation limit", async (t) => {
  const store = await open(t);
  const wrapper = wrap(store);

  const expected = { ...traitsOf(store), isEtcd: true, operationsMax: 127, client: wrapper };
  t.deepEqual(traitsOf(wrapper), expected);
  const set = (key, value) => JSON.stringify(value) && store.atomic().set(key, value);
  t.is(traitsOf({ atomic: () => ({ set }) }).codec, expected.codec, 'one that logs values');
});

test("a tx is rejected only if its info() and the store's info() identify different clients", async (t) => {
  const [store, other] = [await open(t), await open(t)];
  const add = (ofQueue, ofTx) => ofTx.transaction((tx) => openQueue(ofQueue, 'q').add(1, { tx }));

  await add(wrap(store), store);
  await add(store, wrap(store));
  await add(wrap(store, ['store']), wrap(store, ['tx']));
  const message = /belongs to a different store/;
  await t.throwsAsync(add(wrap(store, ['atomic']), wrap(other, ['tx'])), { message });

  t.deepEqual(await openQueue(store, 'q').counts(), { ...none, waiting: 3 });
  t.is(await other.count({ prefix: 'balsa-queue/' }), 0);
});

test('in a simulation, a store and its tx return the same info()', (t) =>
  virtually(async ({ on, store: cluster }) => {
    await on('web', async (_, store) => {
      t.is(await store.transaction((tx) => tx.info()), store.info());
    });
    t.is(cluster.info().engine, 'balsa');
  }));

test('openQueue() suggests await only if it is given a promise instead of a store', async (t) => {
  const store = await open(t);

  t.throws(() => openQueue(Promise.resolve(store), 'q'), { message: /Await the result/ });
  for (const wrong of [undefined, 'q', {}, { lease() {} }, { lease() {}, atomic() {} }]) {
    t.throws(() => openQueue(wrong, 'q'), { message: /or a wrapper that forwards all/ });
  }
});
