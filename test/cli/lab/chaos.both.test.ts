/**
 * Tests `balsa chaos`, which injects faults into a real cluster, records the history of its
 * clients' operations, and checks it for linearizability. As in Jepsen, a nemesis is a source of
 * faults. `--record` saves every node's inputs to a log, which `balsa sim playback` replays.
 */
import { mkdtemp, readFile, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MembershipChanges } from '../../../src/cli/commands/chaos/chaos-changes.ts';
import { readFaultsAndLeaders } from '../../../src/cli/fault-list.ts';
import { createCluster } from '../../../src/cluster/create-cluster.ts';
import { readHistory } from '../../../src/lab/check/history.ts';
import type { ChangeFault } from '../../../src/lab/faults/change.ts';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { balsa, start } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

async function inFolder(use: (folder: string) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'balsa-chaos-'));
  try {
    await use(folder);
  } finally {
    await rm(folder, { recursive: true });
  }
}

soak('a run writes a linearizable history, a record of its faults, and an HTML page', async (t) => {
  await inFolder(async (folder) => {
    const history = join(folder, 'history.jsonl');
    const page = join(folder, 'page.html');
    const flags = ['--seconds', '2', '--clients', '4', '--workload', 'append', '--seed', '3'];

    const ended = await balsa(['chaos', ...flags, '--history', history, '--html', page]);

    t.is(ended.stderr, 'seed 3\n');
    t.regex(
      ended.stdout,
      /^linearizable \S+: [\d,]+ operations, [\d.]+ s\n {2}[\d,]+ ok, [\d,]+ fail, [\d,]+ info; /,
    );
    t.is(ended.exitCode, 0);
    const operations = await readHistory([await readFile(history)]);
    t.true(operations.filter(({ outcome }) => outcome === 'ok').length > 0);
    // The process that watches all keys also writes the last key.
    const verbs = new Set(operations.map(({ op }) => op));
    t.deepEqual([...verbs].sort(), ['cas', 'get', 'set', 'watch']);
    const { bands, leaders } = await readFaultsAndLeaders(history);
    t.true(bands.length > 0 && leaders.length > 0);
    for (const { at, until = at } of [...bands, ...leaders]) t.true(at <= until);
    t.true((await readFile(page, 'utf8')).includes(bands[0]?.name ?? 'no fault'));
    const again = await balsaHere(['check', history]);
    t.is(again.exitCode, 0);
  });
});

soak('the history stays linearizable under disk failures (--nemesis disk)', async (t) => {
  const flags = ['--seconds', '1', '--clients', '4', '--nemesis', 'disk', '--seed', '6'];

  const { exitCode, stdout } = await balsaHere(['chaos', ...flags]);

  t.regex(stdout, /^linearizable register, seed 6: /);
  t.is(exitCode, 0);
});

soak('the history stays linearizable under membership changes (--nemesis member)', async (t) => {
  const flags = ['--seconds', '3', '--clients', '2', '--nemesis', 'member', '--seed', '1'];

  const { exitCode, stdout } = await balsaHere(['chaos', ...flags]);

  t.regex(stdout, /^linearizable register, seed 1: .*\n.* info; \d+ faults?/);
  t.is(exitCode, 0);
});

soak(
  'the membership nemesis adds, promotes, replaces and removes nodes, and resizes the cluster',
  async (t) => {
    await using cluster = await createCluster({ size: 1, startTimeoutMs: 60_000 });
    const changes = new MembershipChanges(cluster);
    const after = async (fault: Omit<ChangeFault, 'kind'>, ids: string[], calls = 1) => {
      t.timeout(hangMs);
      const { done } = changes;
      const giveUp = changes.begin({ kind: 'change', ...fault }, ids);
      await until(() => changes.done === done + calls);
      await giveUp();
      const { voters, learners } = cluster.status().configuration;
      return `${voters.toSorted()} / ${learners}`;
    };

    t.is(await after({ addLearners: 1 }, []), 'n1 / n2');
    t.is(await after({ add: 1, promotes: true }, [], 2), 'n1,n2,n3 / ');
    t.is(await after({ add: 1, nodes: 'n1' }, ['n1']), 'n2,n3,n4 / ');
    t.is(await after({ nodes: 'n3' }, ['n3']), 'n2,n4 / ');
    t.is(await after({ size: 3 }, []), 'n2,n4,n5 / ');
  },
);

test('--record is rejected together with --nemesis disk', async (t) => {
  const { exitCode, stderr } = await balsaHere([
    'chaos',
    '--nemesis',
    'disk',
    '--record',
    'inputs',
  ]);

  t.is(exitCode, 2);
  t.regex(stderr, /--record supports only in-memory nodes/);
});

soak('Ctrl-C stops a run promptly and leaves a readable history', async (t) => {
  await inFolder(async (folder) => {
    const history = join(folder, 'history.jsonl');
    const running = start([
      'chaos',
      '--seconds',
      '600',
      '--nemesis',
      'crash',
      '--history',
      history,
    ]);
    running.process.stderr?.once('data', () => running.process.kill('SIGINT'));

    const { exitCode, stdout } = await running.ended;

    t.is(exitCode, 130);
    t.is(stdout, '');
    await t.notThrowsAsync(async () => readHistory([await readFile(history)]));
  });
});

test('invalid options are rejected before anything is started', async (t) => {
  for (const [flags, message] of [
    [['--nemesis', 'fire'], /Unknown fault 'fire'.* Expected one of .*partition/],
    [['--nemesis', 'member', '--record', 'inputs'], /--record does not support membership changes/],
    [['--workload', 'queue'], /--workload is 'queue'; expected one of register, cas/],
    [['--nodes', '0'], /--nodes is '0'; expected an integer from 1 to 9/],
    [['--history', '/nowhere/at/all'], /Cannot write the --history output: ENOENT/],
    [['--html', '/nowhere/page.html'], /Cannot write the --html output: ENOENT/],
    [
      ['--nemesis', 'none', '--record', '/dev/null/inputs'],
      /Cannot write .* the --record directory: /,
    ],
  ] as const) {
    const { exitCode, stderr } = await balsaHere(['chaos', ...flags]);
    t.is(exitCode, 2);
    t.regex(stderr, message);
  }
});

soak(
  'if the disk is full when the history is written, the verdict is still printed and the exit code is 2',
  async (t) => {
    await inFolder(async (folder) => {
      const history = join(folder, 'history.jsonl');
      // /dev/full can be opened, but every write fails with ENOSPC.
      await symlink('/dev/full', history);
      const flags = ['--seconds', '0.2', '--nemesis', 'none', '--clients', '2'];

      const ended = await balsa(['chaos', ...flags, '--history', history]);

      t.regex(ended.stdout, /^linearizable /);
      t.regex(ended.stderr, /RAFT_INVALID_OPTION: Cannot write the --history output: ENOSPC/);
      t.is(ended.exitCode, 2);
    });
  },
);

soak('a run in which --nemesis injected no fault exits with code 3', async (t) => {
  const flags = ['--nodes', '1', '--seconds', '0.6', '--nemesis', 'transfer', '--clients', '1'];

  const { exitCode, stderr } = await balsa(['chaos', ...flags]);

  t.is(exitCode, 3);
  t.regex(stderr, /No fault was injected/);
});

soak("sim playback rejects a recording in which a node's input log is missing", async (t) => {
  const folder = directoryOf(t);
  await balsa(['chaos', '--seconds', '0.1', '--nemesis', 'none', '--record', folder]);
  await rm(join(folder, 'n2.1.tape'));

  const { exitCode, stderr } = await balsa(['sim', 'playback', folder]);

  t.is(exitCode, 2);
  t.regex(stderr, /n2 sent messages, but its input log is missing/);
});
