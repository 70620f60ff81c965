/**
 * Tests `balsa bench` and `balsa bench report`: their output, their verification of the written
 * data, and a minimal run of most benchmarks.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Piscina } from 'piscina';
import { benchmarks, commandOf } from '../../../benchmarks/catalogue.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { balsa, type Ended } from '../balsa.ts';
import { forgetFirstKeys } from '../fixtures/forgetful.ts';
import { balsaHere } from '../in-process.ts';
import { checkFigures, missing } from './figures.ts';

const bench = (...words: readonly string[]): Promise<Ended> => balsaHere(['bench', ...words]);

/** The one object that a benchmark prints with `--json`. */
function reportIn({ exitCode, stdout, stderr }: Ended): Shape {
  if (exitCode !== 0 || stderr !== '') throw new Error(`exit code ${exitCode}: ${stderr}`);
  if (stdout.indexOf('\n') !== stdout.length - 1) throw new Error(`not one line: ${stdout}`);
  return JSON.parse(stdout);
}

interface Shape {
  readonly config: Record<string, unknown>;
  readonly opsPerSecond: number;
  readonly latencyMicros: Record<'p50' | 'p90' | 'p99' | 'p999' | 'max', number>;
  readonly cpuSeconds: number;
  readonly rssBytes: number;
  readonly baseline?: { readonly opsPerSecond: number; readonly ratio: number };
  readonly machine: { readonly roundTripMicros: number; readonly ringMessagesPerSecond: number };
  readonly verified: Record<string, unknown> & { readonly acknowledged: number };
  readonly elections: number;
  readonly errors: Record<string, number>;
  readonly command: string;
}

/** The JSON fields that consumers of the report can rely on. */
const promised: readonly (readonly [string, (report: Shape) => object])[] = [
  ['config opsPerSecond latencyMicros cpuSeconds rssBytes baseline machine', (all) => all],
  ['verified elections', (all) => all],
  ['p50 p90 p99 p999 max', ({ latencyMicros }) => latencyMicros],
  ['opsPerSecond ratio', ({ baseline }) => baseline ?? {}],
  ['roundTripMicros ringMessagesPerSecond', ({ machine }) => machine],
  ['acknowledged lost digestsEqual', ({ verified }) => verified],
];

soak(
  'balsa bench --json prints one object with the documented fields and plausible values',
  async (t) => {
    const args = ['--nodes', '3', '--seconds', '1', '--outstanding', '64', '--seed', '5'];
    const report = reportIn(await balsa(['bench', ...args, '--json']));
    const { config, latencyMicros, baseline, machine, verified } = report;

    for (const [names, part] of promised) t.deepEqual(missing(names, part(report)), [], names);
    t.like(config, { nodes: 3, outstanding: 64, valueBytes: 100, keys: 10_000, readRatio: 0 });
    t.like(config, { seconds: 1, clients: 1, seed: 5, baseline: true });
    t.true(report.opsPerSecond > 0);
    const { p50, p90, p99, p999, max } = latencyMicros;
    t.true(p50 > 0);
    t.deepEqual(
      [p50, p90, p99, p999, max],
      [p50, p90, p99, p999, max].toSorted((a, b) => a - b),
    );
    t.true(report.cpuSeconds > 0 && report.cpuSeconds < 60);
    t.true(report.rssBytes > 2 ** 25);
    const ratio = report.opsPerSecond / (baseline?.opsPerSecond ?? 0);
    t.true(Math.abs((baseline?.ratio ?? 0) - ratio) < 0.001, `${baseline?.ratio} of ${ratio}`);
    t.true(machine.roundTripMicros > 0 && machine.ringMessagesPerSecond > 0);
    t.like(verified, { lost: 0, ghosts: 0, digestsEqual: true });
    t.true(verified.acknowledged >= report.opsPerSecond * 0.9);
    t.true(report.elections >= 1);
    t.deepEqual(report.errors, {});
    t.is(report.command, `balsa bench ${args.join(' ')} --json`);
  },
);

soak(
  'a rate-limited read-only run with two clients stays within its rate, and --no-baseline omits the baseline',
  async (t) => {
    const args = ['--nodes', '1', '--seconds', '0.5', '--no-baseline', '--read-ratio', '1'];
    const load = ['--keys', '100', '--rate', '2000', '--clients', '2'];
    const report = reportIn(await bench(...args, ...load, '--json'));

    t.false('baseline' in report);
    t.like(report.config, { nodes: 1, clients: 2, rate: 2_000, readRatio: 1 });
    t.true(report.opsPerSecond > 0 && report.opsPerSecond <= 2_200, `${report.opsPerSecond}`);
    t.like(report.verified, { acknowledged: 0, lost: 0, digestsEqual: true });
  },
);

soak(
  'the benchmark runs without errors with the largest and the smallest --value-bytes',
  async (t) => {
    const tiny = ['--nodes', '1', '--seconds', '0.1', '--no-baseline', '--outstanding', '2'];
    const long = await bench(...tiny, '--value-bytes', '524000', '--keys', '10', '--json');
    const short = await bench(...tiny, '--value-bytes', '8', '--keys', '1', '--json');

    for (const report of [long, short].map(reportIn)) {
      t.deepEqual(report.errors, {});
      t.is(report.verified['lost'], 0);
    }
  },
);

soak('without a terminal, the table is plain text and there is no progress bar', async (t) => {
  const ended = await balsa(['bench', '--nodes', '1', '--seconds', '0.1']);

  t.is(ended.exitCode, 0);
  t.is(ended.stderr, '');
  t.false(ended.stdout.includes('\u001b'));
  t.regex(ended.stdout, /^ {2}operations\/s +[\d,]+\n {2}ratio +[\d,]+\.\d\d\n {2}p50 /m);
  t.regex(ended.stdout, /acknowledged writes, 0 lost; all nodes have the same state\n\n/);
  t.regex(ended.stdout, /\n {2}balsa bench failover .+\n {2}balsa bench etcd .+\n/);
});

test.serial('--clients greater than --outstanding fails with RAFT_INVALID_OPTION', async (t) => {
  const ended = await bench('--outstanding', '2', '--clients', '3');

  t.is(ended.exitCode, 2);
  t.regex(
    ended.stderr,
    /^balsa: RAFT_INVALID_OPTION: --outstanding is 2, but each of the 3 clients needs at least/,
  );
});

/** These benchmarks are slow even at their smallest, so their own test files make these checks. */
const withOwnFile = ['cache', 'processes', 'queue', 'ratios', 'transactions'];

for (const benchmark of benchmarks.filter(({ name }) => !withOwnFile.includes(name))) {
  const [, , ...words] = `${commandOf(benchmark)} ${benchmark.tiny}`.split(' ');
  const register = benchmark.name === 'mailbox' ? test.serial : soak;
  register(
    `balsa bench ${words.join(' ')} reports every figure and leaves no files behind`,
    async (t) => {
      const directory = directoryOf(t);
      const { TMPDIR = '/tmp' } = process.env;
      process.env['TMPDIR'] = directory;
      t.teardown(() => {
        process.env['TMPDIR'] = TMPDIR;
      });

      const ended = await bench(...words, '--json');

      checkFigures(t, benchmark, ended);
      t.deepEqual(readdirSync(directory), []);
    },
  );
}

soak(
  'balsa bench report writes a section with a table, a plot and the command behind each row',
  async (t) => {
    const directory = directoryOf(t);
    const file = join(directory, 'benchmarks.md');

    const ended = await bench('report', 'reelection', '--runs', '1', '--tiny', '--out', file);

    t.deepEqual(ended, { exitCode: 0, stdout: `Wrote ${file}\n`, stderr: '' });
    const page = readFileSync(file, 'utf8');
    t.regex(page, /^# Benchmarks\n/);
    t.regex(page, /\nMeasured at commit \S+ in 1 run: .+, \d+ cores?, \d+ GiB, .+, Node\.js v\d+/);
    t.regex(page, /\n## How many terms does it take to elect a new leader\?\n/);
    t.regex(page, /\n\| {2}\| failed nodes \| .* \| command \|\n/);
    const command = 'balsa bench reelection --fault crash --nodes 4 --failed 1 --trials 1';
    t.regex(page, new RegExp(`\n\\| crashed \\| 1 \\|.* \`${command}\` \\|`));
    t.regex(page, /\n!\[Terms until a new leader is elected\]\(plots\/reelection\.svg\)\n/);
    const plot = readFileSync(join(directory, 'plots', 'reelection.svg'), 'utf8');
    // The caption is wrapped to fit a phone.
    const unwrapped = plot.replace(/<\/text>\n<text [^>]*>/g, ' ');
    t.regex(unwrapped, /^<svg .*; 1 run of balsa bench reelection<\/text>\n<\/svg>\n$/s);
    t.notRegex(page + plot, /NaN|undefined/);
  },
);

soak('balsa bench report updates the named section and keeps the others', async (t) => {
  const file = join(directoryOf(t), 'benchmarks.md');
  const [sync, idle] = ['sync', 'idle'].map((name) => {
    const question = benchmarks.find((one) => one.name === name)?.question;
    return `## ${question}\n\nMeasured at commit abc in 7 runs.\n`;
  });
  writeFileSync(file, `# Benchmarks\n\n${idle}\n${sync}`);

  const ended = await bench('report', 'sync', '--runs', '1', '--tiny', '--out', file);

  t.is(ended.exitCode, 0);
  const page = readFileSync(file, 'utf8');
  t.true(page.includes(`\n${idle}\n`));
  t.deepEqual(page.match(/ in \d runs?/g), [' in 7 runs', ' in 1 run']);
});

soak('a section of balsa bench report that fails does not stop the next one', async (t) => {
  const directory = directoryOf(t);
  const file = join(directory, 'benchmarks.md');
  writeFileSync(join(directory, 'etcd'), '#!/bin/sh\necho no luck >&2; exit 7', { mode: 0o755 });
  const words = ['bench', 'report', 'etcd', 'mailbox', '--runs', '1', '--tiny', '--out', file];

  const ended = await balsa(words, { env: { PATH: directory } });

  t.like(ended, { exitCode: 1, stdout: `Wrote ${file}\n` });
  t.regex(
    ended.stderr,
    /^balsa: The section 'etcd' was not updated\. The command "balsa bench etcd .*no luck\n$/s,
  );
  t.deepEqual(readFileSync(file, 'utf8').match(/(?<=Run `balsa bench )\w+/g), ['mailbox']);
});

test.serial(
  'balsa bench report rejects an unwritable --out file before it measures anything',
  async (t) => {
    const ended = await bench('report', '--out', '/nowhere/at/all.md');

    t.is(ended.exitCode, 2);
    t.regex(ended.stderr, /^balsa: RAFT_INVALID_OPTION: Cannot write the --out output: ENOENT/);
  },
);

test.serial(
  'balsa bench changes, which simulates membership changes, exits with code 1 and names the first random seed that failed',
  async (t) => {
    const { run } = Piscina.prototype;
    t.teardown(() => void Object.assign(Piscina.prototype, { run }));
    Piscina.prototype.run = async ({ firstSeed, count }) =>
      Array.from({ length: count }, (_, at) => firstSeed + at).map((seed) => {
        return { seed, verdict: seed < 2 ? 'linearizable' : 'unknown', counts: { reached: {} } };
      });

    const ended = await bench('changes', '--seeds', '3', '--json');

    t.is(ended.exitCode, 1);
    t.is(
      ended.stderr,
      'balsa: Seed 2 failed. To reproduce it, run "balsa sim replay 2 --changes".\n',
    );
    t.deepEqual(JSON.parse(ended.stdout).failedSeeds, [2, 3]);
  },
);

soak(
  'if the cluster loses an acknowledged write, the benchmark names the key and exits with code 1',
  async (t) => {
    forgetFirstKeys(t);

    const args = ['--seconds', '0.1', '--nodes', '1', '--keys', '1', '--no-baseline'];
    const ended = await bench(...args, '--json');

    t.is(ended.exitCode, 1);
    t.regex(ended.stderr, /^balsa: Wrong values were read back from: key0\.\n$/);
    t.true(JSON.parse(ended.stdout).verified.lost > 0);
  },
);
