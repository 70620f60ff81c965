/**
 * Tests how an idle cluster shrinks its log files after a burst of writes. The leader appends two
 * no-op entries, which lets every node take two more snapshots and delete its old log. The nodes
 * run in the simulator, on simulated disks and with its invariants checked.
 */
import test from 'ava';
import type { FileDisk } from '../../../src/lab/sim/disk/file-disk.ts';
import { World } from '../../../src/lab/sim/world.ts';
import { base } from '../../mutation/plan.ts';

const options = {
  ...base.options,
  ...{ logBytesMax: 2 ** 22, checkpointBytes: 2 ** 18, disk: { segmentBytes: 2 ** 16 } },
};
/** Long enough for both no-op entries and the snapshots after them. */
const shrinkMs = 20_000;

async function pass(world: World, ms: number): Promise<void> {
  await world.runUntil(world.time.nowMs() + ms);
}

/** Overwrites one key `count` times with 2 KB, and returns once that is done. */
async function write(world: World, count: number): Promise<void> {
  let isDone = false;
  const writeAll = async (): Promise<void> => {
    for (let at = 0; at < count; at += 1) await world.clients[0].store.set('k', 'x'.repeat(2_000));
    isDone = true;
  };
  void writeAll();
  world.requestFlush();
  const untilMs = world.time.nowMs() + shrinkMs;
  await world.runWhile(() => !isDone && world.time.nowMs() < untilMs);
  if (!isDone) throw new Error('The writes did not finish.');
}

/** Returns a cluster that has just received 750 KB of writes, while the nodes in `down` were down. */
async function afterBurst({ size = 3, down = [] as string[] } = {}): Promise<World> {
  const nodes = ['n1', 'n2', 'n3'].slice(0, size);
  const store = { historyBytes: 2 ** 12 };
  const world = new World({ seed: 1, nodes, clients: 1, options: { ...options, store } });
  for (const node of world.nodes) if (!down.includes(node.id)) node.start();
  await pass(world, 1_000);
  await write(world, 375);
  return world;
}

const lastIndexOf = ({ nodes }: World): number =>
  Math.max(...nodes.map(({ booted }) => booted?.raft.lastLogIndex ?? 0));
const excessOf = ({ nodes }: World): number[] => nodes.map((node) => node.storage.disk.excessBytes);

for (const size of [1, 3]) {
  test(`an idle cluster of ${size} appends two no-op entries, deletes its old log files, and then sleeps`, async (t) => {
    const world = await afterBurst({ size });
    const lastIndex = lastIndexOf(world);
    t.true(Math.min(...excessOf(world)) > 2 ** 18);

    await pass(world, shrinkMs);
    let turns = 0;
    using _counter = world.afterEachTurn(() => (turns += 1));
    await pass(world, 3_600_000);

    t.deepEqual(excessOf(world), Array(size).fill(0));
    t.is(lastIndexOf(world), lastIndex + 2);
    t.is(turns, 0);
    t.is(world.violation, undefined);
  });
}

test('a cluster whose log files are already small does not append no-op entries after another write', async (t) => {
  const world = await afterBurst();
  await pass(world, shrinkMs);
  await write(world, 1);
  const lastIndex = lastIndexOf(world);

  await pass(world, shrinkMs);

  t.is(lastIndexOf(world), lastIndex);
});

test('an idle cluster keeps its log for a node that is down, and shrinks it once that node is back', async (t) => {
  const world = await afterBurst({ down: ['n3'] });
  const lastIndex = lastIndexOf(world);

  await pass(world, shrinkMs);
  t.is(lastIndexOf(world), lastIndex);
  t.is(world.nodes[0].storage.log.firstIndex, 1);
  world.nodes[2].start();
  await pass(world, shrinkMs);

  t.deepEqual(excessOf(world), [0, 0, 0]);
  t.is(world.violation, undefined);
});

test('a power loss at any step of shrinking the log loses no write @slow', async (t) => {
  for (let changes = 1, hasFailed = true; hasFailed; changes += 2) {
    const world = await afterBurst({ size: 1 });
    const [node] = world.nodes;
    const lastIndex = lastIndexOf(world);
    const disk = node.disk as FileDisk;

    disk.armPowerLoss(changes);
    await pass(world, shrinkMs);
    hasFailed = !node.isUp;
    disk.clearFaults();
    if (hasFailed) node.start();
    await pass(world, shrinkMs);

    t.true(node.booted.replica.lastApplied > lastIndex, `after ${changes} changes`);
    t.is(world.violation, undefined);
    world.discard();
  }
});
