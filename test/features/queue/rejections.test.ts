/**
 * Tests the queue's argument validation, its handling of job data and thrown values, and errors
 * that don't come from a handler.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import test from 'ava';
import { listQueues, openQueue } from '../../../src/features/queue/index.ts';
import { jobErrorOf } from '../../../src/features/queue/records.ts';
import { openStore } from '../../../src/index.ts';
import { countAll } from '../../support/whole-store.ts';
import { gate } from './helpers.ts';

const open = () => openStore({ threads: 0, size: 1, requestTimeoutMs: 60_000 });

test('an invalid argument is rejected with an error that names it, and nothing is stored', async (t) => {
  await using store = await open();
  const queue = openQueue(store, 'q');
  await using other = await open();
  const ended = await store.transaction((tx) => tx);
  const calls = {
    store: [() => openQueue(Promise.resolve(store), 'q'), () => listQueues(undefined)],
    name: [
      ...['', 7, '\ud800', 'é'.repeat(65)].map((name) => () => openQueue(store, name)),
      () => queue.schedule('', '* * * * *'),
      () => queue.unschedule(undefined),
    ],
    failedMax: [() => openQueue(store, 'q', { failedMax: -1 })],
    id: [
      ...['', 7, 'x'.repeat(257)].map((id) => () => queue.add(1, { id })),
      ...['job', 'retry', 'remove', 'cancel', 'result'].map(
        (method) => () => queue[method]({ id: 'a' }),
      ),
      () => queue.addMany([1], { id: 'a' }),
      () => queue.add(1, { replace: true }),
    ],
    failedBytesMax: [() => openQueue(store, 'q', { failedBytesMax: '1MB' })],
    failedKeepMs: [() => openQueue(store, 'q', { failedKeepMs: -1 })],
    keepMs: [Infinity, true].map((keepMs) => () => queue.add(1, { keepMs })),
    group: ['', 7, { id: 'a' }].map((group) => () => queue.add(1, { group })),
    replace: [() => queue.addMany([1], { replace: true })],
    overlap: [() => queue.schedule('s', '@daily', { overlap: false })],
    limits: [undefined, 4].map((limits) => () => queue.setLimits(limits)),
    'limits.activeMax': [() => queue.setLimits({ activeMax: 0 })],
    'limits.startsMax': [() => queue.setLimits({ windowMs: 1_000 })],
    'limits.windowMs': [() => queue.setLimits({ startsMax: 10 })],
    'limits.max': [() => queue.setLimits({ max: 10 })],
    delay: [() => queue.add(1, { delay: 5 })],
    delayMs: [-1, '5', Number.NaN, Infinity].map((delayMs) => () => queue.add(1, { delayMs })),
    priority: [0.5, 2 ** 31].map((priority) => () => queue.add(1, { priority })),
    attemptsMax: [() => queue.add(1, { attemptsMax: 0 })],
    timeoutMs: [0, 2 ** 31].map((timeoutMs) => () => queue.add(1, { timeoutMs })),
    tx: [
      ...[store, store.atomic(), ended, null].map((tx) => () => queue.add(1, { tx })),
      () => other.transaction((tx) => queue.add(1, { tx })),
      () => other.transaction((tx) => queue.cancel('a', { tx })),
    ],
    'the third argument': [() => queue.add('name', {}, { delayMs: 5 })],
    list: ['abc', { data: 1 }].map((list) => () => queue.addMany(list)),
    handler: [() => queue.work({ concurrency: 2 })],
    concurrency: [() => queue.work(() => {}, { concurrency: 0 })],
    cron: [
      ...['', ' ', '* * * *', '61 * * * *', '0 0 30 2 *', '*/0 * * * *', '0 0 0 1 1 * 2099'],
      ...['2099-01-01T00:00:00', '@reboot', 'every day', 5, undefined],
    ].map((cron) => () => queue.schedule('s', cron)),
    timeZone: [() => queue.schedule('s', '* * * * *', { timeZone: 'Europe/Berlim' })],
    state: [() => queue.jobs('done')],
    limit: [() => queue.jobs('failed', { limit: 1_001 })],
    after: [() => queue.jobs('failed', { after: 'waiting/a' })],
  };
  for (const [option, list] of Object.entries(calls)) {
    for (const [at, call] of list.entries()) {
      const error = await t.throwsAsync(async () => await call(), undefined, `${option} ${at}`);
      t.like(error, { code: 'RAFT_INVALID_OPTION', details: { option } }, `${option} ${at}`);
    }
  }
  const huge = new Uint8Array(2 ** 19);
  await t.throwsAsync(queue.addMany([1, () => {}]), {
    code: 'RAFT_VALUE_NOT_CLONEABLE',
    message: /^Cannot add the job at list\[1]\. /,
  });
  await t.throwsAsync(queue.schedule('s', '@daily', { data: huge }), {
    code: 'RAFT_VALUE_TOO_LARGE',
  });
  t.deepEqual(await queue.addMany([]), []);
  t.is(await countAll(store), 0);
});

test('the error for the option maxAttempts suggests attemptsMax', async (t) => {
  await using store = await open();

  await t.throwsAsync(openQueue(store, 'q').add(1, { maxAttempts: 3 }), {
    code: 'RAFT_INVALID_OPTION',
    message: "Unknown option 'maxAttempts'. Did you mean 'attemptsMax'?",
  });
});

test('job data supports the same types as store values', async (t) => {
  await using store = await open();
  const queue = openQueue(store, 'q');
  const list = [undefined, null, '', new Map([[1n, new Date(0)]]), new Uint8Array([1, 2])];
  await queue.addMany(list);

  t.deepEqual(
    (await queue.jobs('waiting')).jobs.map(({ data }) => data),
    list,
  );
});

test('two add() calls with the same id in one transaction add only one job', async (t) => {
  await using store = await open();
  const queue = openQueue(store, 'q');
  const both = (tx) => Promise.all([1, 2].map((data) => queue.add(data, { tx, id: 'a' })));

  t.like(await store.transaction(both), [{ added: true }, { added: false }]);
  t.is((await queue.counts()).waiting, 1);
});

test.serial(
  'a worker whose store is closed reports RAFT_STOPPED once, as a process warning if it has no listener',
  async (t) => {
    const store = await open();
    const queue = openQueue(store, 'q');
    await queue.addMany([1, 2]);
    const started = [gate(), gate()];
    const workers = started.map((job) => queue.work((own) => new Promise(() => job.open(own))));
    const errors = [];
    workers[0].on('error', ({ code }) => errors.push(code));
    const jobs = await Promise.all(started);
    const warning = gate();
    const { emitWarning } = process;
    process.emitWarning = (_, options) => warning.open(options.code);
    t.teardown(() => Object.assign(process, { emitWarning }));

    const ended = workers.map((worker) => new Promise((resolve) => worker.once('close', resolve)));
    await store.close();
    await Promise.all(ended);

    t.deepEqual([errors, await warning], [['RAFT_STOPPED'], 'BALSA_WORKER_ERROR']);
    t.true(jobs.every(({ signal }) => signal.aborted));
    await workers[0].close();
    t.is(
      (
        await once(
          queue.work(() => {}),
          'error',
        )
      )[0].code,
      'RAFT_STOPPED',
    );
  },
);

test('add() does not overtake a long addMany(), and each handler runs in the async context of work() @slow', async (t) => {
  await using store = await open();
  const queue = openQueue(store, 'q');
  const list = Array.from({ length: 700 }, (_, at) => at);
  await Promise.all([queue.addMany(list), queue.add('last')]);
  const [storage, contexts, started, last] = [new AsyncLocalStorage(), new Set(), [], gate()];
  const handler = ({ data }) => {
    contexts.add(storage.getStore());
    storage.enterWith(data);
    if (started.push(data) > list.length) last.open();
  };
  await using _ = storage.run('work', () => queue.work(handler, { concurrency: 400 }));
  await last;
  storage.disable();

  t.deepEqual([started, [...contexts]], [[...list, 'last'], ['work']]);
});

test('any thrown value is converted to a job error with a useful name, message and code', (t) => {
  const refused = new Error('ECONNREFUSED');
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const cases = [
    [new TypeError('fetch failed', { cause: refused }), { message: 'fetch failed: ECONNREFUSED' }],
    [
      new SuppressedError(new Error('closed'), refused, 'two'),
      { name: 'SuppressedError', message: 'two: ECONNREFUSED; then closed' },
    ],
    [new AggregateError([refused]), { name: 'AggregateError', message: 'ECONNREFUSED' }],
    [{ status: 429 }, { name: 'Error', message: '{ status: 429 }' }],
    [Object.assign(new Error('gRPC'), { code: 14 }), { code: '14' }],
    [undefined, { message: 'undefined' }],
    [proxy, { name: 'Error' }],
  ];
  for (const [thrown, kept] of cases) t.like(jobErrorOf(thrown), kept);
});
