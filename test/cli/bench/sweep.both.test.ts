/**
 * Tests parameter sweeps, faults and custom workloads in `balsa bench`. A sweep is a run in which
 * flags have lists of values, and each combination of values is a point. `--workload` and
 * `--machine` load the user's workload and state machine from modules.
 */
import { on } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ExecutionContext } from 'ava';
import { requestTimeoutOf } from '../../../benchmarks/cluster/cluster-options.ts';
import { pointOf } from '../../../benchmarks/cluster/point.ts';
import { checkPoints } from '../../../benchmarks/cluster/point-checks.ts';
import { measurePoint } from '../../../benchmarks/cluster/sweep.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';
import { balsa, lineWith, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

const small = '--seconds 0.1 --warmup 0 --keys 10 --outstanding 4 --threads 0 --no-baseline --json';

function wordsOf(flags: string): string[] {
  const others = small.split(/ (?=--)/).filter((one) => !flags.includes(one.split(' ')[0]));
  return `bench ${others.join(' ')} ${flags}`.split(' ');
}

const bench = (flags: string, ...more: string[]) => balsaHere([...wordsOf(flags), ...more]);

async function reportOf(flags: string, ...more: string[]) {
  const { exitCode, stdout, stderr } = await bench(flags, ...more);
  if (exitCode !== 0) throw new Error(stderr);
  return JSON.parse(stdout);
}

function fileWith(t: ExecutionContext, name: string, text: string): string {
  const file = join(directoryOf(t), name);
  writeFileSync(file, text);
  return file;
}

const refused: Record<string, RegExp> = {
  '--outstanding 1,024': /commas only between values/,
  '--delay-ms 0,05': /commas only between values/,
  '--delay-ms 1,': /commas only between values/,
  '--keys 1.000,5': /without a dot/,
  '--loss-rate 0,1': /--loss-rate is '1'/,
  '--nodes 3,3': /contains a duplicate value/,
  '--nodes 1,2,3,4,5,6 --keys 1,2,3,4,5,6 --rate 1,2,3,4,5,6':
    /216 combinations, but the limit is 200/,
  '--nodes 3,2 --threads 4': /--threads \(4\) cannot be greater than --nodes \(3\)/,
  '--nodes 3,4 --pair-delay-ms n5=1': /unknown node 'n5'\. Expected one of n1, n2, n3\./,
  '--pair-delay-ms 40': /NODE=MS/,
  '--pair-delay-ms n3=1,n3=40': /repeats n3\. .* a list such as n3=1,40/,
  '--pair-delay-ms n1-n2=1,n2-n1=40': /repeats n1-n2\. .* a list/,
  '--leader n4': /Unknown node 'n4' in --leader/,
  '--fault crash-n1@1s': /the run ends at 0\.1 s/,
  '--fault crash-n1@0': /has no valid time/,
  '--fault crash-n4@0s': /Unknown node 'n4' .* one of n1, n2, n3, follower/,
  '--fault flood@0s': /isolate-NODE/,
  '--fault heal@0s': /no active fault to end/,
  '--fault isolate-leader@0s --nodes 1': /possible with --nodes 1/,
  '--fault crash-minority@0s --nodes 2': /possible with --nodes 2/,
  '--announce-crashes': /without a crash\. Add one to --fault/,
  '--machine a.js': /--machine requires --workload/,
  '--workload nowhere.js': /the path of an existing file/,
  '--csv /nowhere/a.csv': /Cannot write the --csv output/,
  '--html /nowhere/a.html': /Cannot write the --html output/,
};

test.serial(
  'an invalid parameter sweep flag gives a one-line error before anything runs @slow',
  async (t) => {
    for (const [flags, says] of Object.entries(refused)) {
      const ended = await bench(flags);

      t.like(ended, { exitCode: 2, stdout: '' }, flags);
      t.regex(ended.stderr, /^balsa: RAFT_INVALID_OPTION: .*\n$/);
      t.regex(ended.stderr, says);
    }
  },
);

test.serial(
  'a parameter sweep runs its points round-robin, and the measured latency is not below the theoretical minimum @slow',
  async (t) => {
    const [csv, html] = [fileWith(t, 'a.csv', ''), fileWith(t, 'a.html', '')];

    const flags = '--delay-ms 0,5 --loss-rate 0.0001 --read-ratio 0.7 --runs 2';
    const { stdout, stderr } = await bench(flags, '--csv', csv, '--html', html);

    t.deepEqual(stderr.match(/(?<=left {2}delay-ms )\d/g), ['0', '5', '0', '5']);
    const [, far] = JSON.parse(stdout).points;
    t.like(far, {
      config: { delayMs: 5, lossRate: 0.0001 },
      runs: 2,
      boundMicros: { call: 10_000 },
    });
    t.like(far.verified, { lost: 0, digestsEqual: true });
    t.true(far.spread.latencyMicros.p50.min >= 10_000);
    t.regex(far.notes.join(), /Reads use ReadIndex/);
    t.regex(readFileSync(csv, 'utf8'), /^nodes,.*\n3,.*,true\n3,.*,true\n$/);
    t.regex(readFileSync(html, 'utf8'), /<svg.*theoretical minimum.*<\/html>\n$/s);
    t.notRegex(readFileSync(html, 'utf8'), /NaN|undefined|<script|href=|src=/);
  },
);

test('high jitter, and large values on a slow link, are accepted for a run on real threads', (t) => {
  const jitter = pointOf({ delayMs: 40, jitterMs: 32 });
  const largeValues = pointOf({ bytesPerSecond: 1e6, valueBytes: 32_768, keys: 100 });

  t.notThrows(() => checkPoints([jitter]));
  t.notThrows(() => checkPoints([largeValues]));
  t.is(requestTimeoutOf(largeValues), 5_000);
});

soak(
  'healing a partition does not remove --delay-ms, and the data is verified even if the leader stays crashed',
  async (t) => {
    const fault = '--fault isolate-n3@0s,heal@0.1s,crash-leader@0.4s --election-timeout-ms 500';

    const { timeline, verified } = await reportOf(`--delay-ms 5 --rate 100 --seconds 1 ${fault}`);

    const [, , crash, election] = timeline.events;
    t.like(timeline.events, [{ name: 'isolate-n3' }, { name: 'heal' }, { name: 'crash-leader' }]);
    t.true(election.atMs - crash.atMs > 250);
    t.is(
      timeline.steps.reduce((sum, { due }) => sum + due, 0),
      100,
    );
    for (const { latencyMicros } of timeline.steps.slice(0, 10))
      t.false(latencyMicros?.p50 < 10_000);
    t.like(verified, { lost: 0, digestsEqual: true });
  },
);

soak(
  'the flags that the error suggests for a slow network make a run with a distant leader succeed',
  async (t) => {
    const flags = '--pair-delay-ms n3=100 --leader n3 --warmup 0.1';
    const [, advice] = /add (--.*)\.\n$/.exec((await bench(flags)).stderr);

    const report = await reportOf(`${flags} ${advice}`);

    t.like(report, { leaders: ['n3'], stepDowns: 0, boundMicros: { write: 200_000 } });
    t.true(report.latencyMicros.p50 >= 200_000 && report.traffic.bytesPerWrite > 200);
  },
);

soak(
  'the example state machine and workload run as TypeScript files on worker threads',
  async (t) => {
    const cwd = fileURLToPath(new URL('../../../examples', import.meta.url));
    const flags = '--machine ./order-book.ts --workload ./orders.ts --threads 3 --clients 2';

    const { stdout, stderr, exitCode } = await balsa(wordsOf(flags), { cwd });

    t.is(exitCode, 0, stderr);
    const { opsPerSecond, errors, verified } = JSON.parse(stdout);
    t.true(opsPerSecond > 0 && verified.digestsEqual);
    t.deepEqual(errors, {});
  },
);

test.serial(
  'a workload can reach the state machine with or without its name, and a wrong name is an error @slow',
  async (t) => {
    const methods = `name: 'counter', apply: () => ++n, query: () => n, restore() {}, snapshot: () => Buffer.from(String(n))`;
    const machine = fileWith(
      t,
      'm.mjs',
      `export const createStateMachine = (n = 0) => ({ ${methods} })`,
    );
    const run = (name: string) => {
      const text = `export default async ({ machine, query }) => {
      const { result } = await machine('${name}').submit(1);
      if ((await query(1)) < result) throw new Error('another machine');
    }`;
      return bench(
        '--clients 2 --machine',
        machine,
        '--workload',
        fileWith(t, `${name}.mjs`, text),
      );
    };

    t.deepEqual(JSON.parse((await run('counter')).stdout).errors, {});
    t.regex(
      (await run('wrong')).stderr,
      /Use store\.machine\('counter'\).*'wrong'\. Expected 'counter'/,
    );
  },
);

soak('a nondeterministic state machine makes the benchmark exit with code 1', async (t) => {
  const methods =
    'apply() { n = Math.random() }, query() {}, restore() {}, snapshot: () => Buffer.from(String(n))';
  const machine = fileWith(t, 'm.mjs', `export const createStateMachine = (n) => ({ ${methods} })`);
  const workload = fileWith(t, 'w.mjs', 'export default (store) => store.submit(1)');

  const { exitCode, stdout } = await bench('--machine', machine, '--workload', workload);

  t.is(exitCode, 1);
  t.false(JSON.parse(stdout).verified.digestsEqual);
});

soak('an invalid workload module is rejected with exit code 2 and the reason', async (t) => {
  const modules = {
    'export const call = 1': /default export is not a function/,
    'export default (': /Unexpected end/,
    'export default () => {}': /must return a promise/,
    'export default (store) => store.submit(1)': /with --machine/,
  };
  for (const [text, says] of Object.entries(modules)) {
    const ended = await bench('--workload', fileWith(t, 'w.mjs', text));

    t.like(ended, { exitCode: 2, stdout: '' });
    t.regex(ended.stderr, says);
  }
});

soak(
  'after Ctrl-C, the finished points are still written to the JSON, CSV and HTML output',
  async (t) => {
    const cwd = directoryOf(t);
    const running = start(wordsOf('--seconds 0.1,600 --csv a.csv --html a.html'), { cwd });
    for await (const [text] of on(running.process.stderr, 'data', { close: ['end'] })) {
      if (text.includes('run 2 of')) break;
    }

    running.process.kill('SIGINT');
    const { exitCode, stdout } = await running.ended;

    t.is(exitCode, 130);
    t.like(JSON.parse(stdout), { isComplete: false, points: [{ runs: 1 }] });
    t.deepEqual(readdirSync(cwd), ['a.csv', 'a.html']);
    t.regex(readFileSync(join(cwd, 'a.html'), 'utf8'), /ended early.*<\/html>\n$/s);
  },
);

const withWorkload = (t: ExecutionContext, text: string) =>
  balsa([...wordsOf('--workload'), fileWith(t, 'w.mjs', text)]);
const increments = 'export default (store, { key }) => store.increment(key)';

soak('a timer left by the workload module does not keep the command from exiting', async (t) => {
  const { exitCode } = await withWorkload(t, `setTimeout(process.exit, 20_000, 9); ${increments}`);

  t.is(exitCode, 0);
});

soak(
  "the workload module's console output goes to stderr, so that stdout stays valid JSON",
  async (t) => {
    const { stdout, stderr } = await withWorkload(t, `console.log('hello'); ${increments}`);

    t.is(stderr, 'hello\n');
    t.true(JSON.parse(stdout).verified.digestsEqual);
  },
);

for (const [what, text, says] of [
  ['never loads', 'await new Promise(() => {})', /never settles/],
  [
    'forgets an await',
    'export default async (store) => { store.submit(1) }',
    /must await each of its calls/,
  ],
] as const) {
  soak(`a workload module that ${what} fails with a one-line error`, async (t) => {
    const { exitCode, stderr } = await withWorkload(t, text);

    t.is(exitCode, 2);
    t.regex(stderr, /^balsa: RAFT_INVALID_OPTION: .*\n$/);
    t.regex(stderr, says);
  });
}

for (const flags of ['--delay-ms 5', '--delay-ms 5 --fault isolate-n3@0s']) {
  soak(
    `a workload module's failed calls show in the notes and the CSV, with ${flags}`,
    async (t) => {
      const text = 'let n = 0; export default async () => { if (n++) throw new Error() }';
      const [workload, csv] = [fileWith(t, 'w.mjs', text), fileWith(t, 'a.csv', '')];

      const { stdout } = await balsa([...wordsOf(flags), '--workload', workload, '--csv', csv]);

      t.regex(readFileSync(csv, 'utf8'), /^.*,verified\n(.*,false\n)+$/);
      t.regex(JSON.parse(stdout).notes.join(), /percentiles include failed calls/);
    },
  );
}

soak(
  'if Ctrl-C interrupts the repeated runs of a single point, the JSON output is marked as incomplete',
  async (t) => {
    const running = start(wordsOf('--runs 20'));
    await lineWith(running, 'run 2 of', 'stderr');

    running.process.kill('SIGINT');

    t.like(JSON.parse((await running.ended).stdout), { isComplete: false });
  },
);

soak('the thread that injects a link fault is started before the measurement begins', async (t) => {
  let phase = '';
  const starts: string[] = [];
  const onStart = () => starts.push(phase);
  process.on('worker', onStart);
  t.teardown(() => void process.off('worker', onStart));
  const tell = (_: number, what: string): void => {
    phase = what;
  };

  const point = { fault: 'delay-1ms@0s', seconds: 0.5, rate: 10, threads: 1, baseline: false };
  await measurePoint(point, { seed: 1, signal: AbortSignal.timeout(hangMs), reportProgress: tell });

  t.false(starts.includes('measuring the cluster'));
});

soak(
  'a client on a worker thread is reused after the warm-up instead of being reopened',
  async (t) => {
    const text = `let first; export default async (store) => {
    if (store !== (first ??= store)) throw new Error('a new client');
    await store.increment('a');
  }`;
    const workload = fileWith(t, 'w.mjs', text);

    const { stdout } = await bench('--clients 2 --warmup 0.1 --workload', workload);

    t.deepEqual(JSON.parse(stdout).errors, {});
  },
);
