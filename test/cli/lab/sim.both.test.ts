/**
 * Tests `balsa sim`, which runs deterministic simulations of a cluster, one per random seed, and
 * its subcommands `replay` and `shrink`. A seed determines a scenario of faults and calls. `replay`
 * runs one seed again, and `shrink` reduces a failing scenario to a smaller one that still fails.
 */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { soak, test } from '../../support/soak.ts';
import { balsa } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

test('balsa sim runs the given seeds in parallel, and reports its speed and verdict', async (t) => {
  const { exitCode, stdout } = await balsa(['sim', '--seeds', '3..4', '--parallel', '2']);

  t.is(exitCode, 0);
  t.regex(stdout, /^2 seeds in [\d.]+ s, [\d.]+ per second\n/);
  t.regex(stdout, /\n[\d,]{3,} operations, [\d,]{5,} message frames delivered, /);
  t.regex(stdout, /\nEvery invariant held, and every history is linearizable\.\n$/);
});

soak(
  'without --seeds, the random base seed is printed so that the run can be repeated',
  async (t) => {
    const { exitCode, stderr } = await balsa(['sim', '--minutes', '0.01']);

    t.is(exitCode, 0);
    t.regex(stderr, /^base seed \d+\n/);
  },
);

soak(
  'balsa sim --changes makes membership changes, and replay of that seed makes the same ones',
  async (t) => {
    const swarm = await balsa(['sim', '--changes', '--seeds', '2', '--parallel', '1', '--json']);
    const replay = await balsaHere(['sim', 'replay', '2', '--changes', '--json']);

    const { reached } = JSON.parse(swarm.stdout);
    t.deepEqual([swarm.exitCode, replay.exitCode], [0, 0]);
    t.true(reached['change committed'] > 0);
    t.deepEqual(JSON.parse(replay.stdout).counts.reached, reached);
  },
);

soak('balsa sim replay gives the same trace each time', async (t) => {
  const first = await balsaHere(['sim', 'replay', '7', '--trace']);
  const second = await balsaHere(['sim', 'replay', '7', '--trace']);

  t.is(first.exitCode, 0);
  t.true(first.stdout.length > 10_000);
  t.true(first.stdout === second.stdout);
  t.regex(
    first.stdout,
    /Seed 7 violated no invariant, and its history is linearizable\. Trace hash: [0-9a-f]{16}\n$/,
  );
});

soak(
  "balsa sim replay prints the seed's generated scenario and its history on request",
  async (t) => {
    const { stdout, stderr } = await balsaHere(['sim', 'replay', '7', '--scenario', '--history']);

    const lines = stdout.trimEnd().split('\n');
    const end = lines.indexOf('}') + 1;
    t.is(JSON.parse(lines.slice(0, end).join('\n')).seed, 7);
    const events = lines.slice(end).map((line) => JSON.parse(line));
    t.true(
      events.every(({ process, type, op, key, time }) => {
        const hasWords = [type, op, key].every((word) => typeof word === 'string');
        return Number.isInteger(process) && hasWords && Number.isInteger(time);
      }),
    );
    t.regex(stderr, /^Seed 7 violated no invariant, and its history is linearizable/);
  },
);

soak('balsa sim replay writes a page that shows the cluster', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'balsa-sim-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const page = join(folder, 'seed.html');

  const { exitCode, stdout } = await balsaHere(['sim', 'replay', '7', '--html', page]);

  t.is(exitCode, 0);
  t.regex(stdout, /^Seed 7 violated no invariant/);
  const html = await readFile(page, 'utf8');
  t.regex(html, /^<!doctype html>/);
  t.true(html.includes('<title>Seed 7</title>'));
});

soak('the output of balsa sim replay --history is valid input for balsa check', async (t) => {
  const replayed = await balsaHere(['sim', 'replay', '7', '--history']);
  const checked = await balsa(['check', '-'], { input: replayed.stdout });

  t.regex(replayed.stderr, /^Seed 7 violated no invariant/);
  t.is(checked.stderr, '');
  t.regex(checked.stdout, /^linearizable -: \d+ operations/);
});

test('balsa sim shrink rejects an unwritable --out path before it runs anything', async (t) => {
  const { exitCode, stderr } = await balsaHere(['sim', 'shrink', '7', '--out', '/dev/null/out']);

  t.is(exitCode, 2);
  t.regex(stderr, /^balsa: RAFT_INVALID_OPTION: Cannot write the --out output: ENOTDIR/);
});

for (const [option, value] of [
  ['--seeds', '9..3'],
  ['--seeds', 'a..b'],
  ['--parallel', '0'],
  ['--minutes', '-1'],
] as const) {
  test(`balsa sim ${option} ${value} is rejected with exit code 2`, async (t) => {
    const { exitCode, stderr } = await balsaHere(['sim', `${option}=${value}`]);

    t.is(exitCode, 2);
    t.true(stderr.includes(option));
  });
}

soak('balsa sim shrink reports that there is nothing to shrink for a passing seed', async (t) => {
  const { exitCode, stdout } = await balsaHere(['sim', 'shrink', '7']);

  t.is(exitCode, 0);
  t.is(stdout, 'Seed 7 violated no invariant, so there is nothing to shrink.\n');
});
