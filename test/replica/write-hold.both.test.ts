/**
 * Tests how a leader orders its responses and its disk syncs, and when it briefly holds new writes
 * back so that a sync does not delay a response. Latencies are measured in virtual time, so they do
 * not depend on the machine.
 */
import { Prng } from '../../src/base/prng.ts';
import type { BlockingDisk } from '../../src/lab/sim/disk/blocking-disk.ts';
import { World } from '../../src/lab/sim/world.ts';
import { base } from '../mutation/plan.ts';
import { hangMs } from '../support/hang.ts';
import { sized, test, times } from '../support/soak.ts';
import { clientActor, Fleet, type FleetNode } from './fleet.ts';

function iterate({ mailbox, replica }: FleetNode, { holdsWrites = false } = {}): void {
  mailbox.drain((frame) => replica.receive(frame));
  replica.flush({ holdsWrites });
  mailbox.release();
}

/** Returns a cluster whose leader has applied its whole log. */
function settled(size = 3): { fleet: Fleet; leader: FleetNode } {
  const fleet = new Fleet({ size });
  const leader = fleet.elect();
  fleet.responseTo(fleet.set(leader.id, 'a', 0));
  fleet.round({ ticks: 0 });
  return { fleet, leader };
}

const sentToClient = ({ links }: FleetNode): number =>
  links.get(clientActor)?.memory.counters.sent ?? 0;

test('a leader responds to a committed write and to a read before it syncs a new write', (t) => {
  const { fleet, leader } = settled();
  fleet.set(leader.id, 'a', 1);
  iterate(leader);
  for (const node of fleet.nodes) if (node !== leader) iterate(node);
  const before = sentToClient(leader);
  const sentAtSync: number[] = [];
  leader.storage.sync = (done) => {
    sentAtSync.push(sentToClient(leader) - before);
    done();
  };

  fleet.set(leader.id, 'a', 2);
  fleet.get(leader.id, ['a'], 'stale');
  iterate(leader);

  t.deepEqual(sentAtSync, [2]);
  t.is(leader.raft.stableIndex, leader.raft.lastLogIndex);
});

test('a sole voter syncs a write and responds to it in one loop iteration', (t) => {
  const { fleet, leader } = settled(1);
  const before = sentToClient(leader);

  fleet.set(leader.id, 'a', 1);
  iterate(leader);

  t.is(sentToClient(leader), before + 1);
});

test('writes that are held back stay out of the log, and are later appended intact as one entry', (t) => {
  const { fleet, leader } = settled();
  const { lastLogIndex } = leader.raft;

  const requests = ['x', 'y', 'z'].map((key) => {
    const request = fleet.set(leader.id, key, key.repeat(2_000));
    iterate(leader, { holdsWrites: true });
    return request;
  });

  t.is(leader.raft.lastLogIndex, lastLogIndex);
  for (const id of requests) t.like(fleet.responseTo(id), { kind: 'ok', index: lastLogIndex + 1 });
  const values = ['x', 'y', 'z'].map((key) => key.repeat(2_000));
  t.like(fleet.responseTo(fleet.get(leader.id, ['x', 'y', 'z'])), { values });
});

test('a leader that is deposed while it holds a write back rejects the write with not-leader', (t) => {
  const { fleet, leader } = settled();
  const request = fleet.set(leader.id, 'held', 1);
  iterate(leader, { holdsWrites: true });

  leader.raft.leaderEnded(leader.raft.currentTerm);

  t.like(fleet.responseTo(request), { kind: 'refused', reason: 'not-leader' });
  t.like(fleet.responseTo(fleet.get(fleet.elect().id, ['held'])), { values: [undefined] });
});

test('seal(), which stops a closing node from accepting writes, first appends a write that was held back', (t) => {
  const { fleet, leader } = settled();
  const request = fleet.set(leader.id, 'held', 1);
  iterate(leader, { holdsWrites: true });

  leader.replica.seal();
  const { lastLogIndex } = leader.raft;

  t.like(fleet.responseTo(request), { kind: 'ok', index: lastLogIndex });
});

interface Load {
  readonly syncMs: number;
  /** The one-way delay of every link. Each message takes up to a tenth longer. */
  readonly delayMs: number;
  /** The number of writes that arrive at random during one sync, on average. */
  readonly writesPerSync?: number;
  /** The number of clients that each await one write after another. */
  readonly callers?: number;
  /** Whether the followers' disks are three times as slow for a moment, early in the run. */
  readonly hasSlowMoment?: boolean;
}

/** Returns the mean latency of a write over 300 syncs, in ms. */
async function meanLatencyMs(load: Load, { mayHold = true } = {}): Promise<number> {
  const { syncMs, delayMs, writesPerSync, callers = 1, hasSlowMoment = false } = load;
  const options = {
    ...base.options,
    ...{ heartbeatTicks: 5, electionTicksMin: 100, electionTicksMax: 200 },
    ...{ logBytesMax: 2 ** 22, checkpointBytes: 2 ** 21, requestTimeoutMs: 5_000 },
    ...{ hasBlockingDisk: true, wakeMs: 0.001, serialWindowMax: 1_024 },
    latencyMs: { minMs: delayMs, maxMs: 1.1 * delayMs },
  };
  const nodes = ['n1', 'n2', 'n3'];
  const world = new World({ seed: 1, nodes, clients: callers, options, checksInvariants: false });
  const { time } = world;
  const latencies: number[] = [];
  const write = async (client: number): Promise<void> => {
    const beganMs = time.nowMs();
    await world.clients[client].store.set('k', 1);
    latencies.push(time.nowMs() - beganMs);
  };
  const after = (ms: number, action: () => unknown): unknown =>
    time.setTimer(ms, () => [action(), world.requestFlush()]);
  for (const node of world.nodes) {
    node.start();
    (node.disk as BlockingDisk).slowMs = syncMs;
    if (!mayHold) node.booted.replica.writeHold.decide = () => false;
  }
  for (let client = 0; client < callers; client += 1) after(3_000, () => write(client));
  await world.runUntil(4_000);
  latencies.length = 0;

  if (hasSlowMoment) {
    const followers = world.nodes.filter((node) => node.booted.raft.role !== 'leader');
    const setSyncMs = (ms: number): void => {
      for (const { disk } of followers) (disk as BlockingDisk).slowMs = ms;
    };
    after(30 * syncMs, () => setSyncMs(3 * syncMs));
    after(33 * syncMs, () => setSyncMs(syncMs));
    after(60 * syncMs, () => latencies.splice(0));
  }
  const endMs = time.nowMs() + 300 * syncMs;
  const prng = new Prng(1);
  const arrive = (): void => {
    void write(0);
    if (time.nowMs() < endMs) after((-Math.log(1 - prng.next()) * syncMs) / writesPerSync, arrive);
  };
  const call = async (client: number): Promise<void> => {
    while (time.nowMs() < endMs) await write(client);
  };
  if (writesPerSync !== undefined) after(0, arrive);
  else for (let at = 0; at < callers; at += 1) after(0.7 * at * syncMs, () => call(at));
  await world.runUntil(endMs + 1_000);
  world.discard();
  return latencies.reduce((sum, ms) => sum + ms) / latencies.length;
}

test('under a steady load and with short network delays, the mean write latency is less than the time of two syncs', async (t) => {
  // The minimum is one sync and four delays. A write also waits for half of the previous commit.
  t.true((await meanLatencyMs({ syncMs: 10, delayMs: 0.5, writesPerSync: 4 })) < 20);
});

test("after the followers' disks were slow for a moment, the mean write latency returns to less than two syncs", async (t) => {
  const load = { syncMs: 10, delayMs: 0.5, writesPerSync: 4, hasSlowMoment: true };

  t.true((await meanLatencyMs(load)) < 20);
});

sized('holding writes back does not raise the latency at any delay or load @slow', async (t) => {
  const isLong = times(0, 1) === 1;
  const loads = [
    ...(isLong ? [0.5, 1, 2, 4, 10] : [4]).map((writesPerSync) => ({ writesPerSync })),
    ...(isLong ? [1, 2, 3, 8] : [2]).map((callers) => ({ callers })),
  ];
  for (const syncMs of isLong ? [3, 20] : [10]) {
    for (const syncsPerDelay of isLong ? [0.02, 0.1, 0.2, 0.3, 0.4, 0.5, 0.7, 1, 2] : [0.1, 0.4]) {
      for (const shape of loads) {
        t.timeout(hangMs);
        const load = { syncMs, delayMs: syncsPerDelay * syncMs, ...shape };
        const ratio = (await meanLatencyMs(load)) / (await meanLatencyMs(load, { mayHold: false }));
        // A leader needs a few holds to measure its followers, which is noticeable in a short run.
        t.true(ratio < 1.02, `${JSON.stringify(load)}: ${ratio}`);
      }
    }
  }
});
