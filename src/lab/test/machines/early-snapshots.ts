/**
 * Lets the nodes of a seed save snapshots long before their logs are large. A node that restarts
 * then restores one, and a follower that lags is sent one. Saving takes no virtual time.
 */
import type { Prng } from '../../../base/prng.js';
import { SnapshotWriter } from '../../../replica/snapshots/snapshot-writer.js';
import { leaderOf } from '../../sim/checks/agreement.js';
import type { SimNode } from '../../sim/node.js';
import type { World } from '../../sim/world.js';

/** In one of so many seeds the nodes keep their whole logs, as they do in a young cluster. */
const plainEvery = 4;
/** Up to this index, a node saves after every second entry. Then it does so ever more rarely. */
const earlyEntries = 16;
/** A larger snapshot takes long, and may lack changes that a watch of the test needs. */
const snapshotBytesMax = 2 ** 20;
/** An entry is committed within this time. */
const commitMs = 20;

export class EarlySnapshots {
  /** Set by a test that controls messages. A snapshot would get around its rule for entries. */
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

  /** For the end of a test, which may have had no fault: a follower restarts, and has missed an entry. */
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

  #draw(): void {
    for (const node of this.#world.nodes) {
      const index = node.booted?.replica.lastApplied ?? 0;
      if (index <= (this.#applied.get(node) ?? 0)) continue;
      this.#applied.set(node, index);
      if (this.#prng.chance(Math.min(1, earlyEntries / index) / 2)) this.#save(node);
    }
  }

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
