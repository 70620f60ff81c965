/**
 * Tests `balsa member`, which lists and changes the members of a running or closed cluster. An
 * operator is the CLI's connection to a running application. Voters count toward a majority, while
 * a learner only receives the log.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { systemClock } from '../../../src/base/time/clock.ts';
import { startParts } from '../../../src/cluster/opening.ts';
import { carryOutChange } from '../../../src/cluster/operators/operator-change.ts';
import { resolveOptions } from '../../../src/cluster/options.ts';
import { openAsOperator } from '../../../src/cluster/shared/operator.ts';
import { createCluster } from '../../../src/index.ts';
import { changeMembers } from '../../../src/sharing/socket/operator-messages.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import type { Ended } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';
import { codesOf, patient, placeOf, runningCluster, startProgram, statusOf } from './running.ts';

function memberOf(dataDir: string): (...words: string[]) => Promise<Ended> {
  return (...words) => balsaHere(['member', ...words, '--data-dir', dataDir, ...patient]);
}

function done(line: string): Ended {
  return { exitCode: 0, stdout: `${line}\n`, stderr: '' };
}

test.serial('a learner is added, listed, promoted and removed in a running program', async (t) => {
  const { dataDir, cluster } = await runningCluster(t, { size: 1 });
  const member = memberOf(dataDir);

  t.deepEqual(await member('add', '--learner'), done('Added n2. Voters: n1. Learners: n2.'));
  t.regex((await member('list')).stdout, /^node +membership.*\nn1 +voter +run.*\nn2 +learner +run/);
  t.deepEqual(await member('promote', 'n2'), done('Promoted n2. Voters: n1, n2.'));
  t.deepEqual(JSON.parse((await member('remove', 'n1', '--json')).stdout), {
    outcome: 'done',
    added: [],
    removed: ['n1'],
    configuration: { voters: ['n2'], learners: [] },
  });

  t.like(cluster.status(), { configuration: { voters: ['n2'] } });
  t.like(await member('remove', 'n1'), { exitCode: 2, stdout: '' });
});

test('an etcd store and a directory without a cluster are both rejected', async (t) => {
  const { dataDir } = placeOf(t);

  for (const words of [['list'], ['add'], ['promote', 'a'], ['remove', 'a'], ['replace', 'a']]) {
    // The URL has no server, because the command is rejected before the URL is parsed.
    const etcd = await balsaHere(['member', ...words, '--store', 'etcd://']);
    const empty = await memberOf(dataDir)(...words);

    t.deepEqual([etcd.exitCode, empty.exitCode], [2, 2]);
    t.regex(etcd.stderr, /because etcd manages its own members/);
    t.regex(empty.stderr, /does not exist/);
  }
  t.false(existsSync(dataDir));
});

soak(
  "an invalid membership change reports its error code and the outcome 'rejected', and changes nothing",
  async (t) => {
    const { dataDir, cluster } = await runningCluster(t);
    const member = memberOf(dataDir);
    await cluster.crash('n3', { restart: false });
    const cases: [string[], number, string][] = [
      [['remove', 'n1'], 1, 'RAFT_NO_QUORUM'],
      [['remove', 'n9'], 2, 'RAFT_UNKNOWN_NODE'],
      [['add', 'n1'], 2, 'RAFT_INVALID_OPTION'],
      [['add', '../\u001b[2J'], 2, 'RAFT_INVALID_OPTION'],
      [['add', 'x'.repeat(20_000)], 1, 'RAFT_VALUE_TOO_LARGE'],
      [['add', '--node-dir', join(dataDir, 'n1')], 2, 'RAFT_INVALID_OPTION'],
      [['promote', 'n2'], 2, 'RAFT_INVALID_OPTION'],
      [['replace', 'all'], 2, 'RAFT_INVALID_OPTION'],
    ];

    for (const [words, exitCode, code] of cases) {
      const ended = await member(...words, '--json');

      t.like(JSON.parse(ended.stdout), { outcome: 'rejected', problem: { code } });
      t.is(ended.exitCode, exitCode);
      t.regex(
        ended.stderr,
        /^balsa: RAFT_\P{Cc}*\nbalsa: The membership change was not applied\.\n$/u,
      );
    }
    t.deepEqual(cluster.status().configuration, { voters: ['n1', 'n2', 'n3'], learners: [] });
    t.deepEqual(await member('replace', 'n3'), done('Replaced n3 with n4. Voters: n1, n2, n4.'));
  },
);

soak('the outcome is unknown if the connection closes before the response', async (t) => {
  const { dataDir } = placeOf(t);
  const options = resolveOptions({ dataDir, size: 1 });
  const { assembly, client } = await startParts(options, 'shared', { isListed: false });
  t.teardown(() => assembly.close(client));
  const gateway = `the gateway of run ${options.newClusterId}`;
  assembly.onOperator = () => void assembly.supervisor.crash(gateway);

  const { exitCode, stdout, stderr } = await memberOf(dataDir)('add', '--json');

  t.is(exitCode, 3);
  t.like(JSON.parse(stdout), { outcome: 'unknown', problem: { code: 'RAFT_NODE_DOWN' } });
  t.regex(stderr, /may have been applied/);
});

soak(
  'a change request that the application reads after its deadline fails with RAFT_TIMEOUT and is not applied',
  async (t) => {
    const { assembly, changes, client } = await startParts(resolveOptions({ size: 1 }), 'private', {
      isListed: false,
    });
    t.teardown(() => assembly.close(client));
    const late = { timeoutMs: 60_000, untilMs: systemClock.nowMs() - 2_000 };

    const error = await t.throwsAsync(
      carryOutChange(assembly, changes, { order: { kind: 'add' }, ...late }),
    );

    t.like(error, { code: 'RAFT_TIMEOUT', details: { outcome: 'rejected' } });
    t.deepEqual(assembly.members.table.ids, ['n1']);
  },
);

soak('the members of a program whose thread is blocked can be listed', async (t) => {
  const { dataDir } = placeOf(t);
  await startProgram(t, dataDir, 'block');

  const { stdout } = await memberOf(dataDir)('list', '--json');

  t.like(JSON.parse(stdout), { state: 'running', configuration: { voters: ['n1', 'n2', 'n3'] } });
});

soak(
  'a membership change continues after its operator disconnects, and a second change is rejected meanwhile',
  async (t) => {
    const { dataDir, cluster } = await runningCluster(t, { size: 1 });
    const operator = await openAsOperator(dataDir, { timeoutMs: 60_000 });
    // The node is cut off before it starts, so it cannot catch up.
    const cutOff = new Promise((resolve) => {
      cluster.on('node-added', ({ nodeId }) => resolve(cluster.isolate(nodeId)));
    });
    const ordering = changeMembers(operator, { kind: 'add' }, { timeoutMs: 120_000 });
    const refusal = t.throwsAsync(ordering, { code: 'RAFT_STOPPED' });
    await cutOff;

    await operator.close();
    const second = await memberOf(dataDir)('add');
    cluster.heal();

    await refusal;
    t.is(second.exitCode, 1);
    t.regex(second.stderr, /RAFT_CHANGE_IN_PROGRESS/);
    await until(() => cluster.status().configuration.voters.includes('n2'));
  },
);

soak(
  'when an operator disconnects, the nodes that it paused are resumed, even if one of them was removed',
  async (t) => {
    const { dataDir, cluster } = await runningCluster(t, { size: 1 });
    for (const name of ['a', 'b']) await cluster.addNode(name, { learner: true });
    const operator = await openAsOperator(dataDir, { timeoutMs: 60_000 });
    for (const node of ['a', 'b']) await operator.call('order', [{ kind: 'pause', node }]);
    await cluster.removeNode('a');
    const resumed = cluster.once('node-resumed');

    await operator.close();

    t.like(await resumed, { nodeId: 'b' });
  },
);

soak(
  "member replace copies a custom state machine's state to the new node without loading its module",
  async (t) => {
    const stateMachine = new URL('../../sharing/peer/fixtures/tally-machine.ts', import.meta.url);
    const options = { size: 1, stateMachine, checkpointBytes: 2 ** 20, requestTimeoutMs: 60_000 };
    const { dataDir, cluster } = await runningCluster(t, options);
    await cluster.submit('a');
    while (cluster.status().nodes.some(({ firstLogIndex }) => firstLogIndex <= 1)) {
      await cluster.set('filler', 'x'.repeat(2 ** 18));
    }
    await cluster.submit('a');
    await cluster.close();

    t.deepEqual(await memberOf(dataDir)('replace', 'n1'), done('Replaced n1 with n2. Voters: n2.'));

    await using reopened = await createCluster({ dataDir, ...options });
    t.like(await reopened.submit('a'), { result: 3 });
  },
);

soak('the members of a closed directory are changed and listed', async (t) => {
  const { dataDir, directory, cluster } = await runningCluster(t, { size: 1 });
  const member = memberOf(dataDir);
  const elsewhere = join(directory, 'elsewhere');
  await cluster.set('a', 1);
  await cluster.close();

  t.deepEqual(
    await member('replace', 'n1', '--node-dir', elsewhere),
    done('Replaced n1 with n2. Voters: n2.'),
  );
  t.is((await member('add', 'spare', '--learner')).exitCode, 0);

  const table = 'node   membership  state\nn2     voter       closed\nspare  learner     closed';
  t.deepEqual(await member('list'), done(table));
  await using reopened = await createCluster({ dataDir, requestTimeoutMs: 60_000 });
  t.is(await reopened.get('a', { node: 'spare' }), 1);
  t.like(await statusOf(['--data-dir', dataDir, ...patient]), { exitCode: 0, state: 'running' });
});

soak('balsa status lists learners, but counts only voters toward the majority', async (t) => {
  const { dataDir, cluster } = await runningCluster(t, { size: 1 });
  const words = ['--data-dir', dataDir, ...patient];
  for (const name of ['a', 'b']) await cluster.addNode(name, { learner: true });

  const whole = await statusOf(words);
  await cluster.crash(['a', 'b'], { restart: false });
  const withVoter = await statusOf(words);
  await cluster.restart(['a', 'b']);
  await cluster.crash('n1', { restart: false });
  const withLearners = await statusOf(words);

  t.deepEqual(
    [whole.exitCode, ...whole.nodes.slice(1).map(({ role }) => role)],
    [0, 'learner', 'learner'],
  );
  t.deepEqual(codesOf(withVoter), { n1: null, a: 'RAFT_NODE_DOWN', b: 'RAFT_NODE_DOWN' });
  t.deepEqual(codesOf(withLearners), {
    n1: 'RAFT_NODE_DOWN',
    a: 'RAFT_NO_QUORUM',
    b: 'RAFT_NO_QUORUM',
  });
});
