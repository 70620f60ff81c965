/**
 * Makes the nodes in `simulate` take snapshots long before their logs are large, so that even a
 * short test exercises the `snapshot` and `restore` methods of a user's state machine. A node that
 * restarts then restores a snapshot, and a lagging follower receives one. Taking a snapshot uses no
 * virtual time.
 */
import type { Prng } from '../../../base/prng.ts';
import { SnapshotWriter } from '../../../replica/snapshots/snapshot-writer.ts';
import { leaderOf } from '../../sim/checks/agreement.ts';
import type { SimNode } from '../../sim/node.ts';
import type { World } from '../../sim/world.ts';

/**
 * One in this many seeds takes no early snapshots, so the nodes keep their whole logs, as in a new
 * cluster.
 */
const plainEvery = 4;
/**
 * Up to this log index, a node takes a snapshot after half of the entries. Beyond it, the
 * probability keeps falling.
 */
const earlyEntries = 16;
/**
 * The size above which early snapshots stop. A larger snapshot is slow, and may lack changes that
 * one of the test's watches needs.
 */
const snapshotBytesMax = 2 ** 20;
/** The virtual time that is enough to commit an entry. */
const commitMs = 20;

export class EarlySnapshots {
  /**
   * Disables log compaction. Set when the test controls messages with `link` or `rule`, because
   * sending a snapshot would bypass a rule for log entries.
   */
  keepsLogs = false;
  readonly #world: World;
  readonly #prng: Prng;
  readonly #applied = new Map<SimNode, number>();
  #isOn: boolean;

  constructor(world: World) {
    this.#world = world;
    this.#prng = world.prng.fork('early snapshots');
    this.#isOn = world.setup.seed % plainEvery !== 0;
    if (this.#isOn) world.afterEachTurn(() => this.#draw());
  }

  /**
   * Crashes a follower, commits an entry without it, takes a snapshot on the leader, and restarts
   * the follower. This runs after the test, so that snapshots are restored and transferred even if
   * the test had no faults.
   */
  async leaveFollowerBehind(): Promise<void> {
    const world = this.#world;
    const leader = leaderOf(world.nodes);
    const follower = world.nodes.find((node) => node !== leader && node.isUp);
    if (!this.#isOn || leader === undefined || follower === undefined) return;
    this.#save(follower);
    follower.crash();
    leader.act(({ raft }) => raft.propose(new Uint8Array()));
    await world.runUntil(world.time.nowMs() + commitMs);
    this.#save(leader);
    follower.start();
  }

  /** Randomly takes a snapshot on each node that has applied new entries. */
  #draw(): void {
    for (const node of this.#world.nodes) {
      const index = node.booted?.replica.lastApplied ?? 0;
      if (index <= (this.#applied.get(node) ?? 0)) continue;
      this.#applied.set(node, index);
      if (this.#prng.chance(Math.min(1, earlyEntries / index) / 2)) this.#save(node);
    }
  }

  /**
   * Takes a snapshot synchronously and compacts the log, unless the node cannot do so now. A
   * snapshot that does not succeed, for example because of its size, turns early snapshots off.
   */
  #save(node: SimNode): void {
    const { booted, storage } = node;
    if (!this.#isOn || booted === undefined || storage === undefined) return;
    const { replica, raft, machine } = booted;
    const index = replica.lastApplied;
    if (machine.isBusy || replica.saves.isSaving || raft.transfer !== undefined) return;
    if (index <= storage.log.snapshotIndex || index > raft.stableIndex) return;
    const name = { index, term: storage.log.termAt(index) ?? 0 };
    const admits = (byteLength: number): boolean => byteLength <= snapshotBytesMax;
    const onEnd = (result: string): void => {
      this.#isOn = result === 'ok';
      if (!this.#isOn) return;
      raft.snapshotTaken(index, name.term);
      if (this.keepsLogs) return;
      storage.trim(index);
      raft.compact(index);
    };
    try {
      const snapshot = machine.snapshot(storage.usage.snapshotBytesMax);
      const target = { sink: storage.beginSnapshot(name), admits, onEnd };
      const writer = new SnapshotWriter({ name, snapshot, target, jobs: [] });
      while (!writer.isDone) writer.write(snapshotBytesMax);
    } catch (error) {
      this.#world.failed(node, error);
    }
  }
}
