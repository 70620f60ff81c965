/**
 * Tests that the dashboard identifies the Raft log entry of each write that is typed into its
 * console.
 */
import test, { type ExecutionContext } from 'ava';
import { Broadcaster } from '../../../src/lab/live/broadcaster.ts';
import { Controls } from '../../../src/lab/live/controls.ts';
import { writeSteps } from '../../../src/lab/recording/write-progress.ts';
import { steadyCluster } from './steady-cluster.ts';
import { Viewer } from './viewer.ts';

async function openConsole(t: ExecutionContext) {
  const cluster = await steadyCluster({ size: 3, threads: 0 });
  t.teardown(() => cluster.close());
  await cluster.set('é', 0);
  const broadcaster = new Broadcaster(cluster, { isAlwaysRecording: true, onEmpty: () => {} });
  // The recorder's timer does not keep the process alive.
  const keepAlive = setInterval(() => {}, 1_000);
  t.teardown(() => clearInterval(keepAlive));
  const viewer = new Viewer();
  broadcaster.show(viewer.watch);
  const controls = new Controls(cluster, broadcaster);
  const run = (line: string, node?: string) => controls.execute({ order: 'call', line, node });
  return { cluster, viewer, run };
}

test("the dashboard finds a write's log entry even if the entry also contains other commands", async (t) => {
  const { cluster, viewer, run } = await openConsole(t);

  for (const line of ['increment é', 'delete é']) {
    const before = cluster.status().nodes.find(({ role }) => role === 'leader').lastLogIndex;
    await Promise.all([cluster.set('a', 1), run(line), cluster.set('b', 1)]);
    const { first, entries } = await cluster.log(cluster.leaderId);
    await cluster.set('later', 1);

    const { entry } = await viewer.finds('write', (one) => one.text === line && !!one.outcome);
    t.regex(entries[entry.index - first].text, /commands$/);
    t.true(entry.index > before);
  }
});

test('a set takes one log entry, whether or not its key exists', async (t) => {
  const { cluster, run } = await openConsole(t);
  const lastIndex = () => cluster.status().nodes.find(({ role }) => role === 'leader').lastLogIndex;

  for (const line of ['set new 1', 'set new 2']) {
    const before = lastIndex();
    await run(line);
    await cluster.waitForConverged();
    t.is(lastIndex(), before + 1, line);
  }
});

test('a rejected write is shown as failed, and is not matched with an earlier write to the same key', async (t) => {
  const { cluster, viewer, run } = await openConsole(t);
  const follower = cluster.nodes.find((id) => id !== cluster.leaderId);
  await cluster.crash(follower, { restart: false });

  await run('set é 1', follower);

  const scene = await viewer.sees(({ write }) => Boolean(write?.outcome));
  t.deepEqual(writeSteps(scene), [{ text: 'failed', isDone: true }]);
});

test('a write is not confused with the application’s writes of the same key', async (t) => {
  const { cluster, viewer, run } = await openConsole(t);
  let isWriting = true;
  const writing = (async () => {
    while (isWriting) await cluster.delete('é');
  })();

  // A write to a chosen node first registers a session, so the application's writes overtake it.
  await run('increment é', cluster.leaderId);
  const { entry } = await viewer.finds('write', ({ outcome }) => outcome === 'ok');
  isWriting = false;
  await writing;

  const { first, entries } = await cluster.log(cluster.leaderId, { entriesMax: 1_000 });
  t.regex(entries[entry.index - first].text, /^increment é$|commands$/);
});
