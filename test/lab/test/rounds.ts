/**
 * Seeded programs that check progress. A round takes a few random steps, some of them faults. Then
 * the faults end, and nothing may be left waiting. No later step can hide a lost wake-up.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Sim } from '../../../src/lab/test/index.js';

export interface Rounds {
  /** The names of the clients. */
  readonly names: readonly string[];
  readonly count: number;
  /** Each gets the name of a client, and returns without waiting for its calls. */
  readonly steps: readonly ((name: string) => void)[];
  /** The client has crashed. Its next call starts a new one. */
  readonly onCrash: (name: string) => void;
  /** Describes what waits although it could go on. */
  readonly stalled: () => Promise<string | false>;
}

/** Most steps meet the calls of the step before them. */
const gapsMs = [0, 0, 0, 1, 2, 5, 10, 30, 300];
const faultsMs = [20, 700, 3_000, 8_000];
/** After a fault, a call may run into its timeout, and be repeated after a backoff. */
const recoveryMs = 15_000;
/** Shorter than the default backoff of a job, and than the interval of any poll. */
const progressMsMax = 800;

export function pick<T>(list: readonly T[]): T {
  return list[Math.floor(Math.random() * list.length)];
}

export async function runRounds(sim: Sim, rounds: Rounds): Promise<void> {
  const { names, count, steps, stalled } = rounds;
  for (const name of names) await sim.run(name, (store) => store.get('begins'));
  for (let round = 0; round < count; round += 1) {
    const hasFaults = Math.random() < 0.3;
    const faults = [];
    for (let left = pick([1, 2, 4, 8]); left > 0; left -= 1) {
      if (hasFaults && Math.random() < 0.4) faults.push(hurt(sim, rounds));
      pick(steps)(pick(names));
      await sleep(pick(gapsMs));
    }
    await Promise.all(faults);
    const endMs = Date.now() + progressMsMax + (faults.length > 0 ? recoveryMs : 0);
    await sleep(faults.length > 0 ? recoveryMs : 200);
    for (let stall = await stalled(); stall; stall = await stalled()) {
      assert.ok(Date.now() < endMs, `round ${round}: ${stall}`);
      await sleep(100);
    }
  }
}

/** Resolves when a random fault has ended. */
async function hurt(sim: Sim, { names, onCrash }: Rounds): Promise<void> {
  const { cluster } = sim;
  const [name, forMs] = [pick(names), pick(faultsMs)];
  const node = cluster.status().leaderId ?? pick(cluster.nodes);
  const lasting = (fault: Disposable) => sleep(forMs).then(() => fault[Symbol.dispose]());
  await pick([
    () => lasting(sim.cutOff(name)),
    () => lasting(sim.pause(name)),
    () => lasting(sim.cutOff(name)).then(() => sim.compact()),
    () => lasting(cluster.isolate(node)),
    () => lasting(cluster.link({ lossRate: 0.3 })),
    () => lasting(cluster.link({ between: { from: node, to: name }, lossRate: 0.7 })),
    () => cluster.crash(node),
    () => sim.endLeases(name),
    () => [sim.crash(name), onCrash(name)],
  ])();
}
