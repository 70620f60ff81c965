/**
 * `balsa bench queue` measures the throughput and latency of `balsa/queue`, the job queue, on a
 * store that several processes share.
 *
 * One child process hosts the store and adds the jobs. Four more each run a worker whose handler
 * does nothing. This process controls them through `callQueue`, which calls the methods of the
 * `QueueDriver` in `jobs/queues.ts`. A round times how long the workers take to finish `--jobs`
 * jobs.
 *
 * `measureThroughput` and `measureStartLatency` compare balsa with BullMQ on Redis, if both are
 * installed. `measureFeatures` and `measureBacklogs` measure how much job results, groups, limits
 * and large backlogs slow balsa down.
 */

import { join } from 'node:path';
import { count } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer, oneOf, optional } from '../src/base/options/options.ts';
import { setting, type ValuesOf } from '../src/base/options/setting.ts';
import { ScratchDirectory } from '../src/lab/measure/scratch-directory.ts';
import { stopwatch } from '../src/lab/measure/stopwatch.ts';
import { type Benchmark, benchmark, type Context } from './harness/benchmark.ts';
import { loadInstalled } from './harness/installed-package.ts';
import { ParticipantGroup, type ParticipantProcess } from './harness/participant-process.ts';
import { PeerFailure } from './harness/peer-failure.ts';
import {
  type Figure,
  type RatioRow,
  ratioColumns,
  ratioRowsOf,
  withReference,
} from './harness/ratio-row.ts';
import { isRedisInstalled, startRedis } from './harness/redis-server.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';
import { batchJobs, type JobKind, pauseMs, pollMs, type WorkerStats } from './jobs/queues.ts';

const processCount = 4;
const concurrencies = [2, 16] as const;
const dayMs = 86_400_000;
const groupsMax = 1_000;
const unreachedLimits = { activeMax: 1_000, startsMax: 1_000_000, windowMs: 1_000 };

const options = {
  only: setting(
    'measure only the comparison with BullMQ, or only results, groups, limits and backlogs',
    optional(oneOf(['bullmq', 'backlog'])),
  ),
  nodes: settings.nodes,
  jobs: setting('number of jobs per round', integer({ min: 100, max: 1_000_000, default: 10_000 })),
  backlog: setting(
    'number of jobs in each large backlog',
    integer({ min: 100, max: 4_000_000, default: 1_000_000 }),
  ),
  rounds: setting('number of rounds per measurement', integer({ min: 1, max: 100, default: 5 })),
  samples: setting(
    'number of jobs for measuring the time from add() to the handler',
    integer({ min: 1, max: 100_000, default: 1_000 }),
  ),
  dataDir: settings.dataDir,
};

export const queue: Benchmark = benchmark({
  name: 'queue',
  summary: "measure the job queue's throughput and latency",
  question: 'How many jobs per second does the queue process, compared with BullMQ?',
  method: [
    `One process hosts a shared store on disk and adds jobs in batches of ${batchJobs}. ` +
      `Then ${processCount} other processes each start a worker with an empty handler. ` +
      `\`${processCount} × 16\` means that each worker has a \`concurrency\` of 16. A round ` +
      `ends when the job counts, polled every ${pollMs} ms, show that \`--jobs\` jobs have ` +
      'finished. The run fails unless the number of handler calls equals the number of ' +
      'finished jobs. Each result is the median over the rounds.',
    'BullMQ alternates with balsa in the same processes, after both have warmed up, and ' +
      'removes its completed jobs. Its Redis server uses a Unix socket and `appendfsync ' +
      "always`. balsa uses `syncPolicy: 'always'` and writes one copy per node. The " +
      'comparison requires redis-server, and bullmq and ioredis in the working directory or ' +
      'in `NODE_PATH`.',
    '`commits for a job` is the number of store revisions in a round divided by the number ' +
      'of jobs. The rows with a large backlog are compared with a short queue, which is ' +
      'measured before any backlog is added.',
    'Rounds with job results or job groups alternate with rounds of plain jobs. A result ' +
      'is a short string that is kept for a day. Jobs are assigned to groups round-robin. In ' +
      "the `busy group` rows, a fifth worker keeps the group's first job running, which " +
      'blocks the rest of that group while plain jobs are measured.',
    'To measure the time from `add` to the handler, jobs are added one at a time, ' +
      `${pauseMs} ms apart. This time includes the commits that add and claim the job.`,
  ].join('\n\n'),
  options,
  examples: { '3 nodes': '', '1 node': '--nodes 1 --only bullmq' },
  tiny: '--jobs 100 --backlog 300 --rounds 1 --samples 5',
  run: measure,
  rows: ratioRowsOf,
  columns: ratioColumns,
});

interface Run extends ValuesOf<typeof options>, Context {
  readonly host: ParticipantProcess;
  readonly workers: readonly ParticipantProcess[];
  /** The path of the Redis socket, or `undefined` if BullMQ is not being measured. */
  readonly redis: string | undefined;
}

async function measure(size: ValuesOf<typeof options>, context: Context) {
  using subject = new Subject(size, context);
  // Socket paths must be short, so they cannot be placed under `--data-dir`.
  using sockets = new ScratchDirectory();
  const socket = join(sockets.path, 'redis');
  await using server =
    size.only !== 'backlog' && loadInstalled('bullmq') && (await isRedisInstalled())
      ? await startRedis({ directory: subject.path, socket }, context.signal)
      : undefined;
  await using group = new ParticipantGroup(context.signal);
  const open = async (): Promise<ParticipantProcess> => {
    const one = await group.start();
    const dataDir = join(subject.path, 'shared');
    await one.call('open', { dataDir, shared: true, size: size.nodes, key: 'key0' });
    return one;
  };
  const host = await open();
  const workers = await Promise.all(Array.from({ length: processCount }, open));
  const run = { ...size, ...context, host, workers, redis: server && socket };
  run.reportProgress(0, 'warming up');
  for (const redis of [undefined, run.redis, undefined]) await freshRound(run, 4, { redis });
  const ratios: RatioRow[] = [];
  if (size.only !== 'backlog')
    ratios.push(...(await measureThroughput(run)), ...(await measureStartLatency(run)));
  if (size.only !== 'bullmq')
    ratios.push(...(await measureFeatures(run)), ...(await measureBacklogs(run)));
  return { ratios, disk: subject.disk };
}

function medianOf<Name extends string>(
  rounds: readonly Record<Name, number>[],
  name: Name,
): number {
  return spreadOf(rounds.map((one) => one[name])).median;
}

/**
 * Measures jobs per second, compared with BullMQ, and store commits per job, at each worker
 * concurrency.
 */
async function measureThroughput(run: Run): Promise<RatioRow[]> {
  const rows: RatioRow[] = [];
  for (const [at, concurrency] of concurrencies.entries()) {
    const workers = `${processCount} × ${concurrency}`;
    run.reportProgress(0.1 + 0.2 * at, `${workers} workers`);
    const [ours, theirs] = [[] as Round[], [] as Round[]];
    while (ours.length < run.rounds) {
      ours.push(await freshRound(run, concurrency));
      if (run.redis) theirs.push(await freshRound(run, concurrency, { redis: run.redis }));
    }
    const [what, figure] = [`jobs a second, ${workers}`, medianOf(ours, 'perSecond')];
    const reference = run.redis ? medianOf(theirs, 'perSecond') : undefined;
    rows.push(withReference({ what, unit: 'perSecond', figure }, 'BullMQ', reference), {
      what: `commits for a job, ${workers}`,
      unit: 'perJob',
      figure: medianOf(ours, 'commits'),
    });
  }
  return rows;
}

/**
 * Measures the latency from `add` to the start of the handler when the workers are idle, compared
 * with BullMQ.
 */
async function measureStartLatency(run: Run): Promise<RatioRow[]> {
  const { host, samples } = run;
  run.reportProgress(0.5, 'from add to the handler');
  const spreadIn = async (redis?: string) => {
    await useQueue(run, redis);
    await startWorkers(run, concurrencies[0]);
    // Run some untimed jobs first, because the workers are still starting.
    await host.callQueue('fill', 2 * batchJobs);
    await host.callQueue('untilLeft', 0);
    await host.callQueue('trickle', samples);
    await host.callQueue('untilLeft', 0);
    const worked = await stopWorkers(run, 2 * batchJobs + samples);
    await host.callQueue('clear');
    return spreadOf(worked.flatMap(({ waitsMs }) => waitsMs));
  };
  const ours = await spreadIn();
  const theirs = run.redis ? await spreadIn(run.redis) : undefined;
  return (['median', 'p99'] as const).map((name) => {
    const what = `from add to the handler, ${name === 'median' ? 'p50' : name}`;
    return withReference({ what, unit: 'ms', figure: ours[name] }, 'BullMQ', theirs?.[name]);
  });
}

/**
 * Compares the throughput of plain jobs with that of jobs with stored results, in groups, and under
 * limits that are never reached.
 */
async function measureFeatures(run: Run): Promise<RatioRow[]> {
  run.reportProgress(0.55, 'results and groups');
  const groups = Math.min(groupsMax, run.jobs);
  const entry = (name: string, kind: JobKind) => ({ name, kind, rounds: [] as Round[] });
  const plain = entry('plain jobs', {});
  const others = [
    entry('with results', { keepMs: dayMs }),
    entry(`in ${count(groups)} groups`, { groups }),
    entry('under limits that are not reached', { limits: unreachedLimits }),
  ];
  // The first pass only warms up the code for each kind of job.
  for (let turn = 0; turn <= run.rounds; turn += 1) {
    for (const { kind, rounds } of [plain, ...others]) {
      const figures = await freshRound(run, concurrencies[1], { kind });
      if (turn > 0) rounds.push(figures);
    }
  }
  return others.map(({ name, rounds }) =>
    withReference(speedOf(name, rounds), plain.name, medianOf(plain.rounds, 'perSecond')),
  );
}

function speedOf(name: string, rounds: readonly Round[]): Figure {
  const what = `jobs a second, ${processCount} × ${concurrencies[1]}, ${name}`;
  return { what, unit: 'perSecond', figure: medianOf(rounds, 'perSecond') };
}

/**
 * Measures how a large backlog affects throughput and the time of `counts()`, compared with a short
 * queue. The backlog consists of waiting jobs, delayed jobs, or jobs blocked behind a running job
 * of their group.
 */
async function measureBacklogs(run: Run): Promise<RatioRow[]> {
  const { host, jobs, backlog } = run;
  /**
   * Runs the rounds with `left` jobs waiting or active at the start of each. If `backlogKind` is
   * given, the queue first gets a backlog of that kind, which the rounds never process.
   */
  const roundsWith = async (left: number, backlogKind?: JobKind): Promise<Round[]> => {
    await useQueue(run);
    if (backlogKind) await host.callQueue('fill', backlog, backlogKind);
    if (backlogKind?.groups) await host.callQueue('hold');
    const rounds: Round[] = [];
    while (rounds.length < run.rounds) rounds.push(await round(run, concurrencies[1], left));
    if (backlogKind?.groups) await host.callQueue('stop');
    await host.callQueue('clear');
    return rounds;
  };
  run.reportProgress(0.65, 'short queues');
  const [short, reference] = [await roundsWith(jobs), `${count(jobs)} waiting`];
  const backlogs = [
    ['waiting', Math.max(jobs, backlog), undefined],
    ['delayed', jobs, { delayMs: dayMs }],
    ['in a busy group', jobs + backlog, { groups: 1 }],
  ] as const;
  const rows: RatioRow[] = [];
  for (const [at, [state, left, backlogKind]] of backlogs.entries()) {
    const name = `${count(backlog)} ${state}`;
    run.reportProgress(0.7 + 0.1 * at, name);
    const long = await roundsWith(left, backlogKind);
    const [what, figure] = [`counts(), ${name}`, medianOf(long, 'countingMs')];
    rows.push(
      withReference(speedOf(name, long), reference, medianOf(short, 'perSecond')),
      withReference({ what, unit: 'ms', figure }, reference, medianOf(short, 'countingMs')),
    );
  }
  return rows;
}

/**
 * The results of a round: jobs per second, store commits per job, and the time to read the job
 * counts.
 */
type Round = Readonly<Record<'perSecond' | 'commits' | 'countingMs', number>>;

/** Runs one round on an empty queue, and clears the queue afterwards. */
async function freshRound(
  run: Run,
  concurrency: number,
  { redis, kind = {} }: { readonly redis?: string | undefined; readonly kind?: JobKind } = {},
): Promise<Round> {
  await useQueue(run, redis);
  await run.host.callQueue('fill', run.jobs, kind);
  const figures = await round(run, concurrency, run.jobs);
  await run.host.callQueue('clear');
  return figures;
}

/**
 * Tops the queue up to `waiting` jobs, and times the workers until they have finished `run.jobs` of
 * them.
 */
async function round(run: Run, concurrency: number, waiting: number): Promise<Round> {
  const { host } = run;
  const left = (countMax: number): Promise<number> => host.callQueue('untilLeft', countMax);
  await host.callQueue('fill', waiting - (await left(waiting)));
  const countingMs = await host.callQueue('countingMs');
  const revision = await host.call('revision');
  const elapsed = stopwatch();
  await startWorkers(run, concurrency);
  const gone = waiting - (await left(waiting - run.jobs));
  const perSecond = (1_000 * gone) / elapsed().ms;
  const commits = ((await host.call('revision')) - revision) / gone;
  await stopWorkers(run, waiting);
  return { perSecond, commits, countingMs };
}

/**
 * Switches all processes to an empty queue: BullMQ's if a Redis socket is given, and otherwise
 * balsa's.
 */
async function useQueue({ host, workers }: Run, redis?: string): Promise<void> {
  await Promise.all([host, ...workers].map((one) => one.call('useQueue', { name: 'jobs', redis })));
}

async function startWorkers({ workers }: Run, concurrency: number): Promise<void> {
  await Promise.all(workers.map((one) => one.callQueue('work', concurrency)));
}

/**
 * Stops the workers, and throws unless the number of handler calls equals the number of finished
 * jobs. `total` is the number of jobs that the queue has held since the workers started.
 */
async function stopWorkers({ host, workers }: Run, total: number): Promise<WorkerStats[]> {
  const worked = await Promise.all(workers.map((one) => one.callQueue('stop')));
  const gone = total - (await host.callQueue('untilLeft', total));
  const calls = worked.reduce((sum, one) => sum + one.count, 0);
  if (calls === gone) return worked;
  throw new PeerFailure(
    `The number of finished jobs (${count(gone)}) differs from the number of handler calls ` +
      `(${count(calls)}). Each job should have run exactly once.`,
  );
}
