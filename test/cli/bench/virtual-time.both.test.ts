/**
 * Tests `balsa bench --virtual-time`, which runs the benchmark in a deterministic simulation. The
 * results are exact, so the tests compare them with theoretical values. `--workload` names a module
 * that makes the calls, and a sweep is a run in which flags have lists of values.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Prng } from '../../../src/base/prng.ts';
import { directoryOf } from '../../support/directory.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak, test } from '../../support/soak.ts';
import { balsa } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

function wordsOf(flags: string): string[] {
  const defaults = ['--seconds 0.5', '--outstanding 1', '--keys 10', '--runs 1', '--seed 1'];
  const others = defaults.filter((one) => !flags.includes(`${one.split(' ')[0]} `));
  return `bench --virtual-time --json ${others.join(' ')} ${flags}`.split(' ');
}

async function reportOf(flags: string) {
  const { exitCode, stdout, stderr } = await balsaHere(wordsOf(flags));
  if (exitCode !== 0) throw new Error(`${flags}: ${stderr}`);
  return JSON.parse(stdout);
}

const pointsOf = async (flags: string) => (await reportOf(flags)).points;

/** Waking a node takes 1 µs, and long latencies are rounded to whole milliseconds. */
const isAbout = (micros: number, ms: number): boolean => Math.abs(micros - 1_000 * ms) <= 10 * ms;

test.serial(
  'a simulated write takes one round trip, and the output says what is not modeled',
  async (t) => {
    const report = await reportOf('--delay-ms 5 --seconds 0.1');

    t.true(isAbout(report.latencyMicros.p50, 10));
    t.like(report, { boundMicros: { write: 10_000 }, verified: { lost: 0, digestsEqual: true } });
    t.regex(report.notes.join(), /CPU time is not modeled/);
  },
);

sized(
  'read and write latencies match the theoretical values for randomly generated configurations @slow',
  async (t) => {
    for (const seed of seedsOf('virtual bench', { quick: 3, full: 200 })) {
      const prng = new Prng(seed);
      const [nodes, delayMs] = [prng.pick([1, 2, 3, 5]), prng.int(1, 20)];
      const [syncMs, clientMs] = [prng.pick([0, 1, 4]), prng.int(1, 5)];
      const readMode = prng.pick(['read-index', 'lease', 'stale']);
      const flags = `--nodes ${nodes} --delay-ms ${delayMs} --sync-ms ${syncMs} --client-delay-ms ${clientMs} --read-ratio 0.5 --read-mode ${readMode} --seconds 2 --seed ${seed}`;

      const { readLatencyMicros, writeLatencyMicros, errors } = await reportOf(flags);

      const quorumMs = nodes === 1 ? 0 : 2 * delayMs;
      const readMs = 2 * clientMs + (readMode === 'read-index' ? quorumMs : 0);
      t.true(isAbout(writeLatencyMicros.p50, 2 * clientMs + quorumMs + syncMs), flags);
      t.true(isAbout(readLatencyMicros.p50, readMs), flags);
      t.deepEqual(errors, {});
    }
  },
);

test.serial(
  'the same seed gives the same results, alone and in a parameter sweep @slow',
  async (t) => {
    const flags = '--jitter-ms 3 --loss-rate 0.1 --rate 100 --outstanding 64 --runs 2 --seconds 1';
    const run = (more: string) => reportOf(`${flags} --fault crash-leader@0.2s ${more}`);
    const figuresOf = ({ latencyMicros, downtimeMs, traffic, timeline }) =>
      JSON.stringify([latencyMicros, downtimeMs, traffic, timeline]);

    const alone = await run('--delay-ms 5');

    t.is(figuresOf((await run('--delay-ms 1,5')).points[1]), figuresOf(alone));
    t.not(figuresOf(await run('--delay-ms 5 --seed 2')), figuresOf(alone));
  },
);

test.serial(
  'downtime follows the election timeout, and PreVote adds a round trip @slow',
  async (t) => {
    const flags = '--delay-ms 5 --seconds 1.5 --fault crash-leader@0.1s --runs 3';

    const points = await pointsOf(`${flags} --election-timeout-ms 100,400 --pre-vote on,off`);

    for (const { config, downtimeMs } of points) {
      // The winner times out, is elected, and commits the write.
      const timeoutMs = config.electionTimeoutMs;
      t.true(
        downtimeMs.p50 > timeoutMs && downtimeMs.p50 < 2 * timeoutMs + 60,
        `${downtimeMs.p50}`,
      );
      t.true(downtimeMs.p50 <= downtimeMs.p99 && downtimeMs.p99 <= downtimeMs.max);
    }
    t.is(Math.round(points[2].downtimeMs.p50 - points[3].downtimeMs.p50), 10);
  },
);

test.serial(
  'the flags for in-flight limits, entry size, heartbeats and CheckQuorum each have the expected effect @slow',
  async (t) => {
    const load = '--delay-ms 10 --outstanding 64 --rate 500';
    const [stopAndWait, pipelined] = await pointsOf(`${load} --inflight-entries-max 1,64`);
    const [fewBytes] = await pointsOf(`${load} --inflight-bytes-max 1,100000`);
    const [small, large] = await pointsOf(
      '--delay-ms 10 --outstanding 256 --inflight-entries-max 1 --entry-bytes-max 4096,65536',
    );
    const [often, rarely] = await pointsOf('--delay-ms 10 --heartbeat-ms 10,50');
    const [checked, unchecked] = await pointsOf(
      '--delay-ms 1 --fault one-way-n2+n3@0s --election-timeout-ms 100 --check-quorum on,off',
    );

    t.true(isAbout(pipelined.latencyMicros.p50, 20));
    for (const { latencyMicros } of [stopAndWait, fewBytes]) t.true(latencyMicros.p50 > 25_000);
    t.true(4 * small.opsPerSecond < large.opsPerSecond);
    t.true(often.traffic.messagesPerWrite > 1.5 * rarely.traffic.messagesPerWrite);
    t.deepEqual([checked.stepDowns, unchecked.stepDowns], [1, 0]);
  },
);

for (const [bytesPerSecond, valueBytes, outstanding] of [
  [100_000, 100, 1_024],
  // The queue is longer than the default timeout of a call.
  [20_000, 1_000, 256],
  // The queue is larger than the default of `link()`.
  [1_000_000, 8_000, 512],
]) {
  test.serial(
    `on a saturated link of ${bytesPerSecond} bytes/s, the leader is stable and values use at least 80% of the bandwidth @slow`,
    async (t) => {
      const report = await reportOf(
        `--bytes-per-second ${bytesPerSecond} --value-bytes ${valueBytes} --outstanding ${outstanding} --seconds 3`,
      );

      t.like(report, { leaders: ['n1'], stepDowns: 0, limitedBy: 'bandwidth' });
      t.deepEqual(report.errors, {});
      t.true(report.opsPerSecond * valueBytes >= 0.8 * bytesPerSecond, `${report.opsPerSecond}`);
    },
  );
}

test.serial(
  'writes that queue for over 5 s because of --inflight-entries-max 1 do not time out @slow',
  async (t) => {
    for (const load of [
      '--entry-bytes-max 4096 --value-bytes 500 --outstanding 1024',
      '--rate 200 --outstanding 100',
    ]) {
      const { errors, latencyMicros } = await reportOf(
        `--delay-ms 40 --inflight-entries-max 1 ${load}`,
      );

      t.deepEqual(errors, {});
      t.true(latencyMicros.max > 5_000_000, 'longer than the default timeout');
    }
  },
);

test.serial('a latency of several minutes is reported in full @slow', async (t) => {
  const { latencyMicros, downtimeMs } = await reportOf(
    '--delay-ms 5 --election-timeout-ms 200000 --heartbeat-ms 10000 --fault crash-leader@0.1s --seconds 1',
  );

  t.true(downtimeMs.max > 150_000);
  t.true(Math.abs(latencyMicros.max / 1_000 - downtimeMs.max) <= 1_000);
});

test.serial(
  'frequent reads do not hide the downtime after a leader crash, and a note warns that rare writes may understate it @slow',
  async (t) => {
    const flags = '--virtual-time --json --seed 1 --keys 10 --delay-ms 5 --fault crash-leader@0.1s';
    const run = async (more: string) =>
      JSON.parse((await balsaHere(`bench ${flags} --seconds 1 ${more}`.split(' '))).stdout);

    const [mostlyReads, rare] = [await run('--read-ratio 0.95'), await run('--rate 1')];

    t.true(mostlyReads.downtimeMs.p50 > 150);
    t.notRegex(mostlyReads.notes.join(), /understate/);
    t.regex(rare.notes.join(), /infrequent writes understate/);
  },
);

/** Flags that cannot work, and the part of the error that fixes them. */
const hopeless: Record<string, RegExp> = {
  '--nodes 3': /take less than \S+ ms.* such as (--delay-ms 1)/,
  '--nodes 1 --delay-ms 5': /take less than \S+ ms.* such as (--sync-ms 1)/,
  '--delay-ms 5 --read-ratio 1 --read-mode lease':
    /reads that take less than \S+ ms.*(--client-delay-ms 1)/,
  '--delay-ms 5 --loss-rate 0.85,0.9': /loses 90%.* add (--election-timeout-ms \d+)/,
  '--bytes-per-second 10000 --election-timeout-ms 20': /or (--bytes-per-second \d+) or more/,
  '--delay-ms 40 --inflight-entries-max 1 --entry-bytes-max 4096 --value-bytes 1500 --outstanding 2000':
    /(--outstanding \d+) or less/,
  '--delay-ms 72': /too short.* add (--election-timeout-ms \d+)/,
  '--delay-ms 1 --sync-ms 100': /too short.* add (--election-timeout-ms \d+)/,
  '--delay-ms 1 --client-delay-ms 400': /too short.* add (--election-timeout-ms \d+)/,
  '--delay-ms 1 --heartbeat-ms 100': /or (--election-timeout-ms \d+) or more/,
  '--delay-ms 1 --entry-bytes-max 4096 --value-bytes 3000': /(--entry-bytes-max \d+) or more/,
  '--bytes-per-second 10000 --value-bytes 4000 --outstanding 100': /(--outstanding \d+) or less/,
};

test.serial(
  'a configuration that cannot work is rejected, and the run succeeds with the flags that the error suggests @slow',
  async (t) => {
    for (const [flags, says] of Object.entries(hopeless)) {
      const ended = await balsaHere(wordsOf(flags));

      t.like(ended, { exitCode: 2, stdout: '' }, flags);
      t.regex(ended.stderr, /^balsa: RAFT_INVALID_OPTION: .*\n$/);
      t.regex(ended.stderr, says);
      const [, advice] = says.exec(ended.stderr);
      const others = flags.replace(new RegExp(`${advice.split(' ')[0]} \\S+ ?`), '');
      const report = await reportOf(`${others.trim()} ${advice}`);
      t.deepEqual(report.errors, {}, flags);
    }
  },
);

test.serial(
  'a sweep measures its valid combinations of flags, and lists the invalid ones as skipped @slow',
  async (t) => {
    const words = wordsOf('--delay-ms 5,100 --election-timeout-ms 50,300 --heartbeat-ms 20');

    const json = await balsaHere(words);
    const text = await balsaHere(words.filter((word) => word !== '--json'));

    t.is(json.exitCode, 0);
    const { points, skippedPoints: skipped } = JSON.parse(json.stdout);
    const labelOf = ({ config }) => `${config.electionTimeoutMs}/${config.delayMs}`;
    t.deepEqual(points.map(labelOf), ['50/5', '300/5', '300/100']);
    t.deepEqual(skipped.map(labelOf), ['50/100']);
    t.regex(skipped[0].reason, /election timeout of \S+ ms is too short/);
    for (const output of [json.stderr, text.stdout]) {
      t.regex(output, /^ *Skipped election-timeout-ms 50, delay-ms 100: An election timeout/m);
    }
  },
);

test.serial('flags for real threads and disks are rejected in virtual time', async (t) => {
  for (const flags of ['--threads 1', '--sync-policy none']) {
    const { exitCode, stderr } = await balsaHere(wordsOf(`--delay-ms 1 ${flags}`));

    t.is(exitCode, 2);
    t.regex(stderr, /has no effect with --virtual-time/);
  }
});

function withWorkload(t, text: string, flags = '') {
  const cwd = directoryOf(t);
  writeFileSync(join(cwd, 'w.mjs'), text);
  return balsa(wordsOf(`--delay-ms 5 --workload w.mjs ${flags}`.trim()), { cwd });
}

test.serial('the timers and random numbers of a workload are simulated @slow', async (t) => {
  const text = `const { random } = Math;
  const offsetMs = 50 * random();
  export default async (store, { key }) => {
    await new Promise((resolve) => setTimeout(resolve, offsetMs + 3_000 + 1_000 * random()));
    await store.increment(key);
  }`;

  const runs = await Promise.all([1, 2].map(() => withWorkload(t, text, '--seconds 600')));

  const [first, second] = runs.map(({ stdout }) => JSON.parse(stdout).latencyMicros);
  t.deepEqual(first, second);
  t.true(first.p50 > 3_300_000 && first.p50 < 3_700_000);
});

for (const [what, text, says] of [
  ['never waits', 'export default async () => {}', /take less than \S+ ms/],
  [
    'reads a file',
    `import { readFile } from 'node:fs/promises'; export default () => readFile('w.mjs')`,
    /cannot be simulated/,
  ],
] as const) {
  soak(`a workload that ${what} is rejected in virtual time`, async (t) => {
    const { exitCode, stderr } = await withWorkload(t, text);

    t.is(exitCode, 2);
    t.regex(stderr, says);
  });
}

soak('on real threads, a write waits for --sync-ms and --client-delay-ms', async (t) => {
  const words = wordsOf('--sync-ms 10 --client-delay-ms 5 --warmup 0 --no-baseline');

  const { stdout } = await balsaHere(words.filter((word) => word !== '--virtual-time'));

  const { latencyMicros, boundMicros, verified } = JSON.parse(stdout);
  t.is(boundMicros.write, 20_000);
  t.true(latencyMicros.p50 >= 20_000);
  t.like(verified, { lost: 0, digestsEqual: true });
});
