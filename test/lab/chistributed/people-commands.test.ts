/**
 * Tests the script commands that `balsa chi` adds to those of the teaching tool chistributed:
 * crash, restart, pause, resume, delay, drop, leader, status and seed.
 */
import test from 'ava';
import { started, transcribeLines } from './transcript.ts';

const all = started('node-1', 'node-2', 'node-3');

test('a crashed node stays down until it is started, and responds to no request', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    ...all,
    'crash -n node-1',
    'crash -n node-1',
    'get -n node-1 -k A',
    'fail_node -n node-1',
    'start -n node-1',
    'set -n node-1 -k A -v 1 --wait',
  ]);

  t.is(stdout, 'Node node-1 is not running\nSET id=2 OK: A = 1\n');
  t.regex(stderr, /'Node node-1 cannot be failed because it is not running'/);
  t.deepEqual(cluster?.calls.slice(3), ['crash node-1', 'start node-1', 'close']);
});

test('an isolated node is still isolated after a crash and a restart', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    ...all,
    'fail_node -n node-1',
    'crash -n node-1',
    'restart -n node-1',
    'get -n node-1 -k A --wait',
    'recover_node -n node-1',
    'set -n node-1 -k A -v 1 --wait',
  ]);

  t.is(
    stdout,
    'ERROR: GET id=1 failed (k=A): request timed out: no quorum or no leader\nSET id=2 OK: A = 1\n',
  );
  t.is(stderr, '');
  t.deepEqual(cluster?.calls.slice(3, -1), [
    'partition #fail-node-1#: node-1 | node-2 node-3',
    'crash node-1',
    'start node-1',
    'drop #fail-node-1#',
  ]);
});

test('restart works on a running node, and on one that was never started', async (t) => {
  const { stdout, cluster } = await transcribeLines([
    'start -n node-1',
    'restart -n node-1',
    'restart -n node-2',
    'start -n node-2',
  ]);

  t.is(stdout, 'Node node-2 is already running\n');
  t.deepEqual(cluster?.calls, ['start node-1', 'start node-1', 'start node-2', 'close']);
});

test('a node that dies during a restart ends the run', async (t) => {
  const { stdout, ended } = await transcribeLines(['restart -n node-1', 'status'], {
    prepare: (cluster) => Object.assign(cluster, { startError: new Error('no more memory') }),
  });

  t.is(stdout, 'Node node-1 crashed on startup\nCannot continue. Exiting.\n');
  t.is(ended, 'node-crashed');
});

test('pause and resume apply to a running node, and report a node that is stopped or unknown', async (t) => {
  const { stdout, cluster } = await transcribeLines([
    'pause -n node-1',
    'start -n node-1',
    'pause -n node-1',
    'resume -n node-1',
    'pause -n node-9',
    'resume',
  ]);

  t.is(stdout, 'Node node-1 is not running\nNo such node: node-9\nNo such node: None\n');
  t.deepEqual(cluster?.calls, ['start node-1', 'pause node-1', 'resume node-1', 'close']);
});

test('delay and drop apply to all messages or those of one node, and reject invalid numbers', async (t) => {
  const { stdout, stderr, cluster } = await transcribeLines([
    'delay -t 0.25',
    'delay -n node-1 -t 0',
    'drop',
    'drop -n node-2 -r 0.5',
    'delay',
    'delay -t -1',
    'delay -t nan',
    'drop -r 1.5',
    'drop -n node-9',
  ]);

  t.deepEqual(cluster?.calls, [
    'link {"delayMs":250,"between":"nodes"}',
    'link {"lossRate":1,"between":"nodes"}',
    'link {"lossRate":0.5,"between":{"from":["node-2"],"to":"nodes","bothWays":true}}',
    'close',
  ]);
  const needsTime =
    'ERROR: The delay command needs -t SECONDS, from 0 to 86400. Use 0 for no delay.\n';
  const needsRate = 'ERROR: The drop command needs -r RATE, from 0 to 1. Use 0 to stop dropping.\n';
  t.is(stderr, needsTime.repeat(3) + needsRate);
  t.is(stdout, 'No such node: node-9\n');
});

test('leader prints the current leader; with --wait, it waits until there is one', async (t) => {
  const { stdout } = await transcribeLines(['start -n node-1', 'leader', 'leader --wait'], {
    prepare: (cluster) => {
      cluster.leaderId = 'node-2';
      cluster.looksInVain = 5;
    },
  });

  t.is(stdout, 'Leader: None\nLeader: node-2 (term 3)\n');
});

test('waiting for a leader stops at the timeout of --wait', async (t) => {
  const { stdout, elapsedMs } = await transcribeLines(['leader --wait'], { waitLimitMs: 500 });

  t.is(stdout, 'Leader: None\n');
  t.true(elapsedMs >= 500 && elapsedMs < 600, `${elapsedMs}`);
});

test('status prints one line per node', async (t) => {
  const { stdout } = await transcribeLines(['start -n node-2', 'status'], {
    nodes: 'node-1 node-2',
  });

  t.is(
    stdout,
    'node-1: down, term 3, committed 7, applied 6\n' +
      'node-2: running, follower, term 3, committed 7, applied 6\n',
  );
});

test('the seed command accepts only a 32-bit unsigned integer, and only before the cluster is created', async (t) => {
  const { stdout, stderr } = await transcribeLines([
    'seed -s 7',
    'seed -s 4294967296',
    'seed -s 1.5',
    'seed',
    'seed -s 8',
    'seed',
  ]);

  t.is(stdout, 'Seed: 7\nSeed: 7\n');
  const needsWhole =
    'ERROR: The seed command needs -s N, where N is an integer from 0 to 4294967295.\n';
  const late =
    'ERROR: The seed cannot be changed once the cluster exists. Make "seed -s" the first command.\n';
  t.is(stderr, needsWhole.repeat(2) + late);
});

test('a new delay or loss rate replaces the previous one, and 0 removes it', async (t) => {
  const { cluster } = await transcribeLines([
    'delay -n node-2 -t 0.02',
    'delay -n node-2 -t 0.03',
    'drop -r 0.5',
    'delay -n node-2 -t 0',
    'drop -r 0',
    'drop -r 0',
  ]);

  const between = '"between":{"from":["node-2"],"to":"nodes","bothWays":true}';
  t.deepEqual(cluster?.calls, [
    `link {"delayMs":20,${between}}`,
    'no link',
    `link {"delayMs":30,${between}}`,
    'link {"lossRate":0.5,"between":"nodes"}',
    'no link',
    'no link',
    'close',
  ]);
});

test('a script with only status, leader and show_queue does not create a cluster', async (t) => {
  const { stdout, cluster } = await transcribeLines(['status', 'leader', 'show_queue']);

  t.is(stdout, 'No node was started.\nLeader: None\nNo messages in message queue.\n');
  t.deepEqual(cluster?.calls, []);
});
