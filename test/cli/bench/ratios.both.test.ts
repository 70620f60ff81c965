/**
 * Tests `balsa bench ratios`, which compares each figure with a reference, such as another build of
 * balsa given with `--against`. Each measurement is a job that runs in a fresh process.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { runJob } from '../../../benchmarks/harness/job-process.ts';
import { ratios } from '../../../benchmarks/ratios.ts';
import { directoryOf } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { checkFigures } from './figures.ts';

const tiny = ['bench', 'ratios', ...ratios.tiny.split(' ')];
const manifest = { name: 'balsa', version: '9.9.9', exports: { '.': { default: './index.mjs' } } };

/** A folder with a build whose `createCluster` has this body. It can `note` a line in a file. */
function otherBuild(t: ExecutionContext, body: string): { folder: string; notes(): string[] } {
  const folder = join(directoryOf(t), 'a build');
  const file = join(folder, 'notes');
  const real = new URL('../../../lib/src/index.js', import.meta.url);
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), JSON.stringify(manifest));
  writeFileSync(
    join(folder, 'index.mjs'),
    `import { appendFileSync } from 'node:fs';
    import * as real from '${real}';
    const note = (line) => appendFileSync(${JSON.stringify(file)}, line + '\\n');
    export async function createCluster(options) { ${body} }`,
  );
  const notes = () => (existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []);
  return { folder, notes };
}

const working = 'note(process.pid); return real.createCluster(options);';

interface Row {
  readonly what: string;
  readonly figure: number;
  readonly reference?: { readonly what: string; readonly figure: number };
  readonly ratio?: number;
}

soak(
  '--against measures the other build in fresh processes and uses it as the reference',
  async (t) => {
    const { folder, notes } = otherBuild(t, working);

    const ended = await balsa([...tiny, '--only', 'opening', '--against', folder, '--json']);

    t.like(ended, { exitCode: 0, stderr: '' });
    const [{ what, figure, reference, ratio }, ...others] = JSON.parse(ended.stdout).ratios;
    t.deepEqual([what, reference.what, others], ['opening 1,000 keys', 'version 9.9.9', []]);
    t.true(Math.abs(ratio - figure / reference.figure) < 0.002);
    // One process has written the keys, and one has opened them.
    t.is(new Set(notes()).size, 2);
  },
);

soak(
  'without --against, the speed, failover and opening rows have no ratio, and all other rows have one',
  async (t) => {
    const env = { TMPDIR: directoryOf(t) };

    const ended = await balsa([...tiny, '--json'], { env });

    checkFigures(t, ratios, ended);
    t.deepEqual(readdirSync(env.TMPDIR), []);
    const rows: Row[] = JSON.parse(ended.stdout).ratios;
    t.true(rows.every(({ figure }) => figure > 0));
    t.deepEqual(
      rows.map(({ what, reference, ratio }) => (ratio ? `${what} / ${reference?.what}` : what)),
      [
        'peak memory, 1,000 keys in memory / the data',
        'peak memory, 1,000 keys on disk / the data',
        'disk, closed: one key after 20 writes of 1 kB / what was written',
        'disk, closed: 1,000 keys / the data on each node',
        'disk, closed: the same store, emptied / the data on each node',
        'get with timeoutMs / a plain get',
        'get with signal / a plain get',
        'getMany of 2 keys / a plain get',
        'entries of 10 keys / a set',
        'transaction that reads and writes a key / a set',
        'a free lock, taken and released / a set',
        'setMany of 1,000 keys / 1,000 sets at once',
        'submit with once / a set with once',
        '1,000 submits with once / 1,000 sets with once',
        'submits a second to an empty machine, 1,024 outstanding / sets a second',
        'sets a second in seconds 1 and 2, 1 outstanding / in seconds 7 and 8',
        'sets a second in seconds 1 and 2, 64 outstanding / in seconds 7 and 8',
        'p99 at 1,000 sets/s, 10,000 keys / no store',
        'p99 at 1,000 sets/s, 1,000 keys / no store',
        'p99 at 1,000 sets/s, cold start / after the warm-up',
        'p99 at 1,000 sets/s, checked every second / no check',
        'sets a second, 1,024 outstanding',
        'sets a second, 64 outstanding',
        'sets a second, 1 outstanding',
        'gets a second, 1 outstanding',
        'sets a second, 1,024 outstanding, in seconds 2 and 3',
        'sets a second, 64 outstanding, in seconds 2 and 3',
        'sets a second, 1 outstanding, in seconds 2 and 3',
        'a failover',
        'opening 1,000 keys',
      ],
    );
  },
);

soak(
  'with --nodes 1, the speed rows use single-node clusters and the failover row is omitted',
  async (t) => {
    const { folder, notes } = otherBuild(
      t,
      'note(options.size); return real.createCluster(options);',
    );

    const speed = await balsa([...tiny, '--nodes', '1', '--only', 'speed', '--against', folder]);
    const failover = await balsa([...tiny, '--nodes', '1', '--only', 'failover', '--json']);

    t.like(speed, { exitCode: 0, stderr: '' });
    t.deepEqual(new Set(notes()), new Set(['1']));
    t.deepEqual(JSON.parse(failover.stdout).ratios, []);
  },
);

soak(
  "balsa bench report passes --against on, and keeps the directory's path out of the report",
  async (t) => {
    const { folder } = otherBuild(t, working);
    const out = join(directoryOf(t), 'benchmarks.md');
    const words = ['ratios', 'sync', '--runs', '1', '--tiny', '--against', folder, '--out', out];

    t.like(await balsa(['bench', 'report', ...words]), { exitCode: 0, stderr: '' });

    const page = readFileSync(out, 'utf8');
    t.is(page.match(/\| version 9\.9\.9 \|.* --against \.\.\/other` \|/g)?.length, 9);
    t.false(page.includes(folder));
  },
);

const wrongFolders = [
  [undefined, /missing' does not exist\. Pass a clone/],
  ['{', /' does not contain balsa's package\.json\. Pass/],
  ['null', /' does not contain balsa's package\.json\. Pass/],
  [JSON.stringify({ ...manifest, name: 'oak' }), /' does not contain balsa's package\.json\. /],
  [JSON.stringify(manifest), /' does not contain \.\/index\.mjs\. Run "npm ci" there/],
] as const;

test.serial('a directory without a balsa build is rejected before any measurement', async (t) => {
  for (const [text, says] of wrongFolders) {
    const folder = directoryOf(t);
    if (text !== undefined) writeFileSync(join(folder, 'package.json'), text);
    const against = ['--against', text === undefined ? join(folder, 'missing') : folder];

    for (const words of [['ratios'], ['report', '--out', join(folder, 'page.md')]]) {
      const { exitCode, stderr } = await balsaHere(['bench', ...words, ...against]);

      t.is(exitCode, 2);
      t.regex(stderr, /^balsa: RAFT_INVALID_OPTION: The --against directory '/);
      t.regex(stderr, says);
    }
  }
});

const failures = [
  ['throws', "throw new Error('no luck')", /index\.mjs failed: Error: no luck\n$/],
  [
    'is killed',
    "process.kill(process.pid, 'SIGKILL')",
    /The process exited \(signal SIGKILL\)\.\n$/,
  ],
  [
    'loses keys',
    'return { set() {}, count: () => 7 }',
    /failed: Error: The store contains 7 keys, but should contain 1000\.\n$/,
  ],
] as const;

for (const [what, body, says] of failures) {
  soak(
    `if the other build ${what}, the benchmark exits with code 1 and leaves no files behind`,
    async (t) => {
      const dataDir = directoryOf(t);
      const against = ['--against', otherBuild(t, body).folder, '--data-dir', dataDir];

      const ended = await balsa([...tiny, '--only', 'opening', ...against]);

      t.like(ended, { exitCode: 1, stdout: '' });
      t.regex(ended.stderr, says);
      t.deepEqual(readdirSync(dataDir), []);
    },
  );
}

/** Starts a run, and resolves once the other build has opened a cluster and hangs. */
async function stuckRun(t: ExecutionContext) {
  const { folder, notes } = otherBuild(
    t,
    `await real.createCluster(options);
    process.on('exit', () => note('ended'));
    note(process.pid);
    await new Promise(() => {});`,
  );
  const dataDir = directoryOf(t);
  const running = start([...tiny, '--only', 'opening', '--against', folder, '--data-dir', dataDir]);
  await until(() => notes().length > 0);
  return { running, dataDir, notes };
}

soak("SIGINT stops the job's process and deletes its directory", async (t) => {
  const { running, dataDir, notes } = await stuckRun(t);

  running.process.kill('SIGINT');

  t.deepEqual(await running.ended, { exitCode: 130, stdout: '', stderr: '' });
  t.throws(() => process.kill(Number(notes()[0]), 0), { code: 'ESRCH' });
  t.deepEqual(readdirSync(dataDir), []);
});

soak('a job exits when the benchmark is killed', async (t) => {
  const { running, notes } = await stuckRun(t);

  running.process.kill('SIGKILL');
  await until(() => notes().length > 1);

  t.is(notes()[1], 'ended');
});

soak("a job's peak memory does not include the memory of its parent process", async (t) => {
  const ballast = Buffer.alloc(2 ** 29, 1);

  const peakBytes = await runJob('write', { keys: 10, passes: 1 }, new AbortController());

  t.true(peakBytes > 2 ** 25 && peakBytes < ballast.length, `${peakBytes}`);
});
