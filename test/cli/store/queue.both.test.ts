/**
 * Tests `balsa queue`, which lists and changes job queues, on a running cluster, a closed
 * directory, a shared store and etcd. The command must work with each codec, which is the encoding
 * of the store's values.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { reportResult } from '../../../src/cli/commands/queue/change.ts';
import { ageText } from '../../../src/cli/commands/queue/job-text.ts';
import { createOutput } from '../../../src/cli/terminal/terminal.ts';
import { changeJobs } from '../../../src/features/queue/bulk.ts';
import { openQueue, type Queue } from '../../../src/features/queue/index.ts';
import { createCluster, openStore, RaftError, type Store } from '../../../src/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../../etcd/members.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, type Ended, pathOf } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { closedPlace, newPlace, patient } from './stores.ts';

type Run = (command: string, ...words: string[]) => Promise<Ended>;

const etcd = etcdOfFile(quickEtcd);
const time = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g;

function commandOn(target: readonly string[], program = balsaHere): Run {
  return (command, ...words) => program(['queue', command, ...target, ...patient, ...words]);
}

/** Runs a failing worker until `count` jobs have failed. */
async function failJobs(queue: Queue, count: number, message = 'no server'): Promise<void> {
  await using _ = queue.work(() => Promise.reject(new TypeError(message)), { concurrency: 16 });
  await until(async () => (await queue.counts()).failed === count);
}

async function fill(store: Store): Promise<void> {
  const mails = openQueue(store, 'mails');
  for (const id of ['f1', 'f2', 'f3']) await mails.add({ to: id }, { id, attemptsMax: 1 });
  await failJobs(mails, 3);
  await mails.add({ to: 'ann' }, { id: 'w1' });
  await mails.add('x'.repeat(100), { id: 'w2', priority: 5 });
  await mails.add(null, { id: 'd1', delayMs: 3_600_000 });
  await mails.schedule('digest', '0 3 1 1 *', { timeZone: 'Europe/Berlin' });
  await openQueue(store, 'a/b').add(1, { delayMs: 3_600_000 });
}

/** Runs the main subcommands on the queues that `fill` created. */
async function tour(t: ExecutionContext, run: Run): Promise<void> {
  const json = async (...words: Parameters<Run>) => {
    const ended = await run(...words, '--json');
    t.like(ended, { exitCode: 0, stderr: '' });
    return JSON.parse(ended.stdout);
  };
  t.like(await json('jobs', 'mails', '--state', 'failed'), {
    jobs: ['f1', 'f2', 'f3'].map((id) => ({ id, data: { to: id }, error: { name: 'TypeError' } })),
    next: null,
  });
  t.like((await json('jobs', 'mails', '--state', 'failed', '--reverse')).jobs, [{ id: 'f3' }]);
  t.like((await json('schedules', 'mails')).schedules, [{ name: 'digest', lastAt: null }]);
  t.like(await run('pause', 'a/b'), { exitCode: 0, stdout: '' });
  t.deepEqual(await json('retry', 'mails', 'f1', 'd1'), { retried: 2, skipped: [] });
  t.deepEqual(await json('remove', 'mails', '--all-failed'), { removed: 2, skipped: [] });
  t.like((await json('list')).queues, [
    { name: 'a/b', waiting: 0, delayed: 1, active: 0, failed: 0, oldestDueMs: 0, isPaused: true },
    { name: 'mails', waiting: 4, delayed: 0, active: 0, failed: 0 },
  ]);
}

/** Asserts that the application can process the jobs after `tour`. */
async function checkTour(t: ExecutionContext, store: Store): Promise<void> {
  const mails = openQueue(store, 'mails');
  const found: unknown[] = [];
  await using _ = mails.work(({ data }) => found.push(data));
  await until(async () => Object.values(await mails.counts()).every((count) => count === 0));
  t.deepEqual(found, ['x'.repeat(100), { to: 'f1' }, { to: 'ann' }, null]);
}

test.serial("the CLI prints a running store's queues, jobs and schedules as tables", async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  await fill(cluster);
  const run = commandOn(['--data-dir', place.dataDir]);
  const lines = async (...words: Parameters<Run>): Promise<string[]> => {
    const { stdout } = await run(...words);
    return stdout.replace(time, 'TIME').replace(/ +/g, ' ').trimEnd().split('\n');
  };

  const [head, first, second = ''] = await lines('list');
  t.is(head, 'queue waiting delayed active failed oldest due completed workers limits');
  t.is(first, 'a/b 0 1 0 0 0 0');
  t.regex(second, /^mails 2 1 0 3 \d+ m?s 0 0$/);
  t.deepEqual(await lines('jobs', 'mails'), [
    'id priority attempts added due data',
    `w2 5 0/3 TIME TIME "${'x'.repeat(58)}…`,
    'w1 0/3 TIME TIME {"to":"ann"}',
  ]);
  t.deepEqual(await lines('jobs', 'mails', '--state', 'failed', '--limit', '1'), [
    'id attempts added failed error data',
    'f1 1/1 TIME TIME TypeError: no server {"to":"f1"}',
  ]);
  t.deepEqual(await lines('schedules', 'mails'), [
    'schedule time zone last next pattern',
    'digest Europe/Berlin TIME 0 3 1 1 *',
  ]);
  t.regex((await lines('job', 'mails', 'f2')).join('\n'), /^id f2\nstate failed\n.*server\n at /s);
  t.true((await lines('metrics')).includes('balsa_queue_jobs{queue="mails",state="failed"} 3'));
});

test.serial(
  'the CLI pauses and resumes a queue, lists its workers, and cancels running and waiting jobs @slow',
  async (t) => {
    const place = newPlace(t, { threads: 0 });
    await using cluster = await place.open();
    const run = commandOn(['--data-dir', place.dataDir]);
    const queue = openQueue(cluster, 'q');
    await queue.setLimits({ activeMax: 1, startsMax: 50, windowMs: 1_000 });
    for (const id of ['runs', 'waits']) await queue.add(0, { id });
    const reasons: string[] = [];
    await using _ = queue.work(({ signal }) =>
      once(signal, 'abort').then(() => reasons.push(signal.reason.code)),
    );
    await until(async () => (await queue.counts()).active === 1);

    await run('pause', 'q');
    const [list, workers] = [await run('list'), await run('workers', 'q', '--json')];
    const cancelled = await run('cancel', 'q', 'runs', 'waits', 'gone');
    await until(() => reasons.length > 0);
    const wasPaused = await queue.isPaused();
    await run('resume', 'q');

    t.regex(list.stdout, / 1 {2}paused, at most 1 at a time, at most 50 started per 1,000 ms\n$/);
    t.like(JSON.parse(workers.stdout).workers, [{ pid: process.pid, active: 1 }]);
    t.deepEqual(cancelled, {
      exitCode: 4,
      stdout: '2\n',
      stderr: 'balsa: Job gone does not exist.\n',
    });
    t.deepEqual(
      [reasons, wasPaused, await queue.isPaused()],
      [['RAFT_JOB_CANCELLED'], true, false],
    );
  },
);

soak('a paused queue can be resumed after it was cleared', async (t) => {
  const place = await closedPlace(t, async (cluster) => {
    await openQueue(cluster, 'q').pause();
    await openQueue(cluster, 'q').clear();
  });

  t.like(await commandOn(['--data-dir', place.dataDir])('resume', 'q'), { exitCode: 0 });

  await using cluster = await place.open();
  t.false(await openQueue(cluster, 'q').isPaused());
});

soak('--measure-ms reports the rate of jobs completed during that interval', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const [busy, idle] = [openQueue(cluster, 'busy'), openQueue(cluster, 'idle')];
  await using _busy = busy.work(() => busy.add(0));
  await using _idle = idle.work(() => {});
  await Promise.all([busy.add(0), idle.add(0)]);
  await until(async () => (await idle.metrics()).completedTotal === 1);
  const rates = async () => {
    const { stdout } = await commandOn(['--data-dir', place.dataDir])(
      'list',
      '--measure-ms',
      '500',
      '--json',
    );
    return JSON.parse(stdout).queues;
  };

  const queues = await until(async () =>
    rates().then((all) => all[0].completedPerMinute > 0 && all),
  );

  t.true(queues[0].completedPerMinute <= 120 * queues[0].completedTotal);
  t.like(queues[1], { completedTotal: 1, completedPerMinute: 0 });
});

soak('a completed job shows its group, progress and result, and can be removed', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const run = commandOn(['--data-dir', place.dataDir]);
  const text = async (...words: Parameters<Run>): Promise<string> =>
    (await run(...words)).stdout.replace(time, 'TIME').replace(/ +/g, ' ');
  const json = async (id: string) => JSON.parse((await run('job', 'q', id, '--json')).stdout);
  const queue = openQueue(cluster, 'q');
  await queue.add('in', { id: 'c', group: 'a\u001b', keepMs: 3_600_000 });
  await queue.add('in', { id: 'd', delayMs: 3_600_000 });
  await using _ = queue.work((job) => job.progress(0).then(() => ['\u009b', 1n]));
  await queue.result('c');

  const result = '["\\u009b",{"$balsa":"BigInt","value":"1"}]';
  t.deepEqual((await text('jobs', 'q', '--state', 'completed')).split('\n'), [
    'id group attempts added completed progress result data',
    `c "a\\u001b" 0/3 TIME TIME 0 ${result} "in"`,
    '',
  ]);
  const lines = await text('job', 'q', 'c');
  t.true(lines.startsWith('id c\nstate completed\ngroup "a\\u001b"\n'), lines);
  t.true(lines.endsWith(`completed TIME\ndata "in"\nprogress 0\nresult ${result}\n`), lines);
  const { completedAt } = await queue.job('c');
  t.like(await json('c'), {
    group: 'a\u001b',
    progress: 0,
    result: JSON.parse(result),
    completedAt,
  });
  t.like(await json('d'), { group: null, progress: null, result: null, completedAt: null });
  t.regex(await text('list'), /^q 0 1 0 0\b/m);
  t.regex(await text('metrics'), /^balsa_queue_completed_total{queue="q"} 1$/m);
  t.like(await run('retry', 'q', 'c'), {
    exitCode: 4,
    stderr: 'balsa: Job c was not retried, because it is in the completed state.\n',
  });
  t.deepEqual([await text('remove', 'q', 'c'), await queue.job('c')], ['1\n', undefined]);
});

test.serial('an invalid command line is rejected before the store is opened', async (t) => {
  const run = commandOn(['--data-dir', join(directoryOf(t), 'none')]);
  const cases = [
    [['retry', 'mails'], /No jobs were selected\. Pass one or more job ids, or use --all-failed/],
    [
      ['remove', 'mails', '--all-completed', '--all-failed'],
      /--all-failed or --all-completed, not both/,
    ],
    [['remove', 'mails', 'a', '--all-failed'], /job ids or --all-failed, not both/],
    [['remove', 'mails', 'x'.repeat(257)], /too long for a job id: it has 257 bytes, .* is 256\./],
    [['jobs', 'x'.repeat(129)], /too long for the name of a queue.* 129 bytes, .* is 128\./],
    [['jobs', 'mails', '--state', 'done'], /--state is 'done'/],
    [['jobs', 'mails', '--limit', '1001'], /--limit is '1001'/],
    [['jobs', 'mails', '--after', 'failed/1'], /--after .* not a cursor for waiting jobs/],
    [['list', '--store', 'etcd://a'], /--data-dir or --store, not both/],
  ] as const;

  for (const [[command, ...words], message] of cases) {
    const { exitCode, stdout, stderr } = await run(command, ...words);
    t.deepEqual([exitCode, stdout], [2, '']);
    t.regex(stderr, message);
  }
});

test('a bulk change that fails or is aborted reports how many jobs it changed, and starts no more', async (t) => {
  const timeout = new RaftError('RAFT_TIMEOUT', 'late', { details: { outcome: 'unknown' } });
  const outcomes = [
    [
      () => Promise.reject(timeout),
      'balsa: The command removed at least 31 jobs before it stopped.\n',
    ],
    [
      async (stop: AbortController) => stop.abort(timeout),
      'balsa: The command removed 31 jobs before it stopped.\n',
    ],
  ] as const;

  for (const [atB, expected] of outcomes) {
    const [stop, said] = [new AbortController(), [] as unknown[]];
    const stderr = createOutput({ write: (text) => void said.push(text) }, {});
    const ids = ['a', 'b', ...Array(40).fill('c')];

    const result = await changeJobs(ids, async (id) => id !== 'b' || atB(stop), stop.signal);

    t.throws(() => reportResult({ verb: 'remove' }, result, { stderr }), { is: timeout });
    t.deepEqual(said, [expected]);
  }
});

test("a job's age is printed in the largest time unit that gives a number of at least 2", (t) => {
  const ages = [1_999, 2_000, 119_999, 120_000, 7_200_000, 172_800_000].map(ageText);

  t.deepEqual(ages, ['1999 ms', '2 s', '119 s', '2 min', '2 h', '2 d']);
});

soak(
  'a missing or unchangeable job gives exit code 4, and the other jobs are still changed',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const run = commandOn(['--data-dir', place.dataDir]);
    const bare = await balsaHere(['queue', '--data-dir', place.dataDir, '--json']);
    t.deepEqual(bare, { exitCode: 0, stdout: '{"queues":[]}\n', stderr: '' });
    await fill(cluster);
    const mails = openQueue(cluster, 'mails');
    const worker = mails.work(() => new Promise(() => {}));
    await until(async () => (await mails.job('w2'))?.state === 'active');

    const ended = [
      await run('jobs', 'mail'),
      await run('job', 'mails', 'gone'),
      await run('retry', 'mails', 'f1', 'f1', 'w2', 'gone'),
      await run('remove', 'mails', 'w2', 'f2', '--json'),
    ];
    await worker.close({ signal: AbortSignal.abort() });

    const active = (verb: string): string =>
      `balsa: Job w2 was not ${verb}, because it is in the active state.\n`;
    t.deepEqual(ended, [
      {
        exitCode: 4,
        stdout: '',
        stderr: 'balsa: Queue mail does not exist. Run "balsa queue list" to see the queues.\n',
      },
      { exitCode: 4, stdout: '', stderr: 'balsa: Job gone does not exist.\n' },
      {
        exitCode: 4,
        stdout: '1\n',
        stderr: `balsa: Job gone does not exist.\n${active('retried')}`,
      },
      { exitCode: 4, stdout: '{"removed":1,"skipped":["w2"]}\n', stderr: active('removed') },
    ]);
    t.like(await mails.counts(), { failed: 1 });
  },
);

soak('list counts retained completed jobs, and --all-completed removes only those', async (t) => {
  const place = newPlace(t);
  await using cluster = await place.open();
  const run = commandOn(['--data-dir', place.dataDir]);
  const queue = openQueue(cluster, 'q');
  const keepMs = 3_600_000;
  await queue.addMany(Array(40).fill(0), { keepMs });
  await queue.add(0, { id: 'chain', keepMs });
  const addNext = (tx) => queue.add(1, { id: 'chain', delayMs: keepMs, tx });
  const worker = queue.work((job) => job.id === 'chain' && job.finish(addNext), {
    concurrency: 16,
  });
  await until(async () => (await queue.metrics()).completedTotal === 41);
  await worker.close();
  const listed = async () => JSON.parse((await run('list', '--json')).stdout).queues[0];
  t.like(await listed(), { kept: 41 });

  t.like(await run('remove', 'q', '--all-completed'), { exitCode: 0, stdout: '41\n' });

  t.like(await listed(), { kept: 0, completedTotal: 41 });
  t.like(await queue.job('chain'), { state: 'delayed' });
  t.is(await cluster.count({ prefix: 'balsa-queue/v1/q/id/' }), 1);
});

soak(
  'paging with --after lists each job once, and retry --all-failed finishes even if the jobs fail again',
  async (t) => {
    const place = newPlace(t);
    await using cluster = await place.open();
    const run = commandOn(['--data-dir', place.dataDir]);
    const queue = openQueue(cluster, 'q');
    const ids = await queue.addMany(Array(100).fill(0), { attemptsMax: 1 });
    await failJobs(queue, 100);

    const listed: string[] = [];
    for (let after: string[] | undefined = []; after;) {
      const page: Ended = await run('jobs', 'q', '--state', 'failed', '--limit', '40', ...after);
      listed.push(...page.stdout.match(/^\S+-\S+/gm));
      after = /--after \S+/.exec(page.stderr)?.[0].split(' ');
    }
    const again: string[] = [];
    await using _ = queue.work(({ id }) => Promise.reject(again.push(id)), { concurrency: 16 });
    const retried = await run('retry', 'q', '--all-failed');
    await until(async () => (await queue.counts()).failed === 100);

    t.deepEqual(listed.sort(), ids.toSorted());
    t.deepEqual(retried, { exitCode: 0, stdout: '100\n', stderr: '' });
    t.deepEqual(again.sort(), ids.toSorted());
  },
);

soak('control characters in the output are escaped, and --quoted reads them back', async (t) => {
  const odd = '\u001b[2J\n    at \u009b\u202e"';
  const place = newPlace(t);
  await using cluster = await place.open();
  const run = commandOn(['--data-dir', place.dataDir]);
  const queue = openQueue(cluster, odd);
  await queue.add([odd, 1n], { id: odd, attemptsMax: 1 });
  await failJobs(queue, 1, odd);
  await queue.schedule(odd, '0 0 1 1 *');
  const word = /^".*"(?= )/m.exec((await run('list')).stdout)?.[0] ?? '';
  const commands = [
    ['list'],
    ['jobs', '--quoted', word, '--state', 'failed'],
    ['job', '--quoted', word, word],
    ['schedules', '--quoted', word],
  ];

  const all = [['metrics'], ...commands, ...commands.map((words) => [...words, '--json'])];
  for (const [command, ...words] of all) {
    const { exitCode, stdout } = await run(command, ...words);
    t.is(exitCode, 0);
    t.regex(stdout, command === 'metrics' ? /"\\\\u001b\[2J\\n/ : /\\u001b\[2J/);
    t.notRegex(stdout, /[^\n -~…]/);
  }
  const job = JSON.parse((await run('job', '--quoted', word, word, '--json')).stdout);
  t.like(job, { id: odd, schedule: null, data: [odd, { $balsa: 'BigInt', value: '1' }] });
  t.is((await run('remove', '--quoted', word, word)).stdout, '1\n');
});

for (const [at, codec] of (['balsa', 'json', 'bytes'] as const).entries()) {
  soak(`balsa queue works on a closed directory with the codec ${codec}`, async (t) => {
    const place = await closedPlace(t, fill, { codec });
    // Spawning is slow, so each codec spawns a different third of the commands.
    let step = 0;
    const program = (words: string[]) => (step++ % 3 === at ? balsa : balsaHere)(words);

    await tour(t, commandOn(['--data-dir', place.dataDir], program));

    await using cluster = await place.open();
    await checkTour(t, cluster);
  });

  soak(`balsa queue works on a shared store with the codec ${codec}`, async (t) => {
    const { dataDir } = newPlace(t);
    await using store = await openStore({ dataDir, codec, size: 1, shared: true });
    await fill(store);

    await tour(t, commandOn(['--data-dir', dataDir]));

    await checkTour(t, store);
  });

  soakWithEtcd(
    `balsa queue detects the codec ${codec} on etcd and after a migration`,
    async (t) => {
      const [url, options] = [urlOf(await etcd()), { prefix: `queue-${codec}/` }];
      const [file, dataDir] = ['options.json', 'data'].map((name) => join(directoryOf(t), name));
      writeFileSync(file, JSON.stringify(options));
      await using store = await openStore(url, { ...options, codec, requestTimeoutMs: 60_000 });
      await fill(store);
      const copied = await balsaHere([
        'migrate',
        '--from',
        url,
        '--from-options',
        file,
        '--to',
        dataDir,
      ]);
      t.is(copied.exitCode, 0, copied.stderr);

      await tour(t, commandOn(['--store', url, '--store-options', file]));
      await tour(t, commandOn(['--data-dir', dataDir]));

      await checkTour(t, store);
      await using cluster = await createCluster({ dataDir, codec, requestTimeoutMs: 60_000 });
      await checkTour(t, cluster);
    },
  );
}

soak('queue jobs and watch stream 256 MiB of output within a 160 MiB heap', async (t) => {
  // With a long string, few repetitions reach the 16 MiB output limit.
  let data: unknown = 'x'.repeat(20_000);
  for (let level = 0; level < 100; level += 1) data = [data, data];
  const list = Array(16).fill(data);
  const { dataDir } = newPlace(t);
  await using store = await openStore(dataDir, { shared: true, size: 1 });
  await openQueue(store, 'q').addMany(list);
  const { revision } = await store.setMany(list.map((value, at) => [`k${at}`, value]));
  const watch = ['watch', '--prefix', 'k', '--since', `${revision - 1}`, '--limit', '16'];

  for (const words of [['queue', 'jobs', 'q', '--json'], watch]) {
    const args = ['--max-old-space-size=160', pathOf('main'), ...words, '--data-dir', dataDir];
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'ignore'] });
    t.teardown(() => void child.kill('SIGKILL'));
    const exited = once(child, 'exit');
    let bytes = 0;
    for await (const chunk of child.stdout) bytes += chunk.length;

    t.deepEqual([await exited, Math.floor(bytes / 2 ** 24)], [[0, null], 16]);
  }
});

test('when failed jobs fill the store, the command suggested in the error frees the space @slow', async (t) => {
  const dataDir = directoryOf(t);
  const options = { dataDir, size: 1, threads: 0, requestTimeoutMs: 60_000, storeBytesMax: 65_536 };
  {
    await using before = await openStore(options);
    const queue = openQueue(before, 'web/hooks');
    await queue.addMany(Array(10).fill('x'.repeat(5_000)), { attemptsMax: 1 });
    await failJobs(queue, 10);
  }
  await using store = await openStore(options);
  const session = 'x'.repeat(20_000);
  const refused = { code: 'RAFT_OVERLOADED', message: /failed jobs in the queue 'web\/hooks'/ };
  const { message } = await t.throwsAsync(store.set('session/7', session), refused);
  await t.throwsAsync(
    store.transaction((tx) => tx.set('session/7', session)),
    refused,
  );

  const words = /"balsa (.*?)"/.exec(message)[1].split(' ');
  const { exitCode, stderr } = await balsaHere([...words, '--data-dir', dataDir, ...patient]);

  t.is(exitCode, 0, stderr);
  t.like(await store.set('session/7', session), { succeeded: true });
});
