/**
 * Tests membership changes in randomized runs with network faults, crashes and slow disks. After
 * every message delivery, `harness/` checks Raft's safety invariants, such as at most one leader
 * per term, and that nodes with equal logs agree on the membership.
 */
import { Prng } from '../../../src/base/prng.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized } from '../../support/soak.ts';
import { addVoter, promote } from '../harness/members.ts';
import type { TestNetwork } from '../harness/network.ts';
import {
  endFaults,
  requireConvergence,
  runTurmoil,
  type TurmoilOptions,
} from '../harness/turmoil.ts';

function historyOf(seed: number): TurmoilOptions {
  const prng = new Prng(seed);
  const size = prng.int(1, 5);
  const upTo = (max: number): number => prng.next() * max;
  return {
    seed,
    size,
    joiners: Array.from({ length: prng.int(1, 2) }, (_, i) => `n${size + i + 1}`),
    steps: 200,
    faultRates: { loss: upTo(0.15), duplication: upTo(0.3), reorder: upTo(0.5) },
    hasSlowDisks: prng.next() < 0.5,
    hasExactClocks: prng.next() < 0.5,
    preVote: prng.next() < 0.7,
    checkQuorum: prng.next() < 0.7,
    change: upTo(0.6),
    crash: upTo(0.08),
    cut: upTo(0.2),
    transfer: upTo(0.1),
    compact: upTo(0.3),
    isCompactionFree: prng.next() < 0.7,
    gathering: upTo(0.5),
    inflightEntriesMax: prng.int(1, 16),
    appendBytesMax: prng.int(1, 40),
  };
}

/** Whether the leader is a voter, has committed its whole log, and has no change in progress. */
function isSettled({ leader }: TestNetwork): boolean {
  if (leader === undefined) return false;
  const { configuration, commitIndex, lastLogIndex } = leader.raft;
  const { voters, outgoing } = configuration;
  return outgoing === undefined && voters.includes(leader.id) && commitIndex === lastLogIndex;
}

/** Asks the leader to make all nodes voters. True once they are. */
function restoreAll(net: TestNetwork): boolean {
  const { leader } = net;
  if (leader === undefined || !isSettled(net)) return false;
  const { voters, learners } = leader.raft.configuration;
  const missing = [...net.nodes.keys()].filter((id) => !voters.includes(id));
  const changes = missing.flatMap((id) => (learners.includes(id) ? promote(id) : addVoter(id)));
  net.at(leader.id, () => leader.change(changes));
  return missing.length === 0;
}

sized(
  'random membership changes under random faults violate no invariant, and all nodes can become voters again @slow',
  (t) => {
    const seen = { changes: 0, installs: 0, reads: 0, writes: 0 };

    for (const seed of seedsOf('changing turmoil', { quick: 20, full: 150 })) {
      try {
        const outcome = runTurmoil(historyOf(seed));
        const { net } = outcome;
        endFaults(net);
        net.until(() => isSettled(net), 300, 'the last change ends by itself');
        seen.changes += net.leader?.applied.filter((entry) => entry.configuration).length ?? 0;
        for (const node of net.nodes.values()) seen.installs += node.installs;
        seen.reads += outcome.readsServed;
        seen.writes += outcome.acknowledged.size;
        net.until(() => restoreAll(net), 300, 'all nodes are voters');
        requireConvergence(outcome, 300);
      } catch (cause) {
        throw new Error(`seed ${seed}: ${(cause as Error).message}`, { cause });
      }
    }

    t.log(seen);
    for (const [what, count] of Object.entries(seen)) t.true(count > 10, `${count} ${what}`);
  },
);
