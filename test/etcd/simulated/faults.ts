/** Defines the faults of the simulated etcd and of its network connection to one client. */
import type { Prng } from '../../../src/base/prng.ts';
import type { Hazard, SimulatedClient } from './client.ts';
import type { Outage, SimulatedEtcd, Weaknesses } from './etcd.ts';

export interface Victim {
  readonly etcd: SimulatedEtcd;
  readonly prng: Prng;
  readonly client: Pick<SimulatedClient, 'hazards' | 'breakConnections'>;
  /** Pauses the client's thread until the returned function is called. */
  readonly pause: () => () => void;
  /** How long the fault will last. */
  readonly forMs: number;
}

/** Starts a fault. If the fault persists, returns a function that heals it. */
type Fault = (victim: Victim) => (() => void) | undefined;

const hazard =
  (make: (victim: Victim) => Hazard): Fault =>
  (victim) => {
    const made = make(victim);
    victim.client.hazards.add(made);
    return () => victim.client.hazards.delete(made);
  };

const lost = (hit: string): Fault =>
  hazard(({ prng }) => {
    const share = prng.pick([0.1, 0.5, 1]);
    return (direction) => (direction === hit && prng.chance(share) ? Infinity : 0);
  });

/** Each message arrives before the fault ends, so later ones overtake it. */
const late = (hit: string): Fault =>
  hazard(({ etcd: { clock }, prng, forMs }) => {
    const [share, endMs] = [prng.pick([0.1, 0.5, 1]), clock.nowMs() + forMs];
    return (direction) =>
      direction === hit && prng.chance(share)
        ? Math.max(0, endMs - clock.nowMs()) * prng.next() ** 2
        : 0;
  });

/** An outage of one member, usually the leader. */
const outage =
  (kind: Outage): Fault =>
  ({ etcd, prng }) =>
    etcd.takeOut((prng.chance(1 / 2) && etcd.leader) || prng.pick(etcd.members), kind);

export const faults = {
  'lost requests': lost('request'),
  'lost replies': lost('response'),
  'late requests': late('request'),
  'late replies': late('response'),
  'cut off': hazard(() => () => Infinity),
  'broken connections': ({ client }) => void client.breakConnections(),
  pause: ({ pause }) => pause(),
  'member down': outage('down'),
  'member hangs': outage('hung'),
  'member isolated': outage('isolated'),
  'leader change': ({ etcd, prng }) => void etcd.elect(prng.pick([1, 50, 1_500])),
  compaction: ({ etcd, prng }) => {
    const { revision, compacted } = etcd.keys;
    const wanted = revision - prng.pick([0, 0, 1, 5]);
    if (wanted > Math.max(0, compacted)) etcd.compact(wanted);
  },
  'many leases expire': ({ etcd: { leases }, forMs }) => {
    leases.backlog += Math.ceil(forMs);
    return () => {
      leases.backlog = 0;
    };
  },
  'corrupt cluster': ({ etcd }) => etcd.corrupt(),
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;

/** Picks random weaknesses, except stale reads, which no client could detect. */
export function drawWeaknesses(prng: Prng): Weaknesses {
  const unlistedShare = prng.pick([0, 0.5, 1]);
  const hidesLeases = prng.chance(1 / 3);
  return {
    // No version has both weaknesses, because key lists are correct since 3.6.
    unlistedShare: hidesLeases ? 0 : unlistedShare,
    hidesLeases,
    revokesOnWake: prng.chance(1 / 2),
    readsStaleOnWake: false,
  };
}
