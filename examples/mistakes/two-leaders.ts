/**
 * A process leads while it owns a key that expires. A leader that cannot reach the store does not
 * hear of its successor, so both lead.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

const ttlMs = 3000;

interface Candidate {
  /** Takes or renews the key, if nobody else has it. */
  campaign(): Promise<void>;
  isLeader(): boolean;
}

async function claim(store: Store, name: string): Promise<boolean> {
  const leader = await store.entry('leader');
  if (leader !== undefined && leader.value !== name) return false;
  return (await store.set('leader', name, { ttlMs, ifRevision: leader?.revision ?? 0 })).succeeded;
}

export function wrong(store: Store, name: string): Candidate {
  let leads = false;
  return {
    async campaign() {
      leads = await claim(store, name);
    },
    isLeader: () => leads,
  };
}

/** Leads only while the key cannot have expired, counted from before it was asked for. */
export function right(store: Store, name: string): Candidate {
  let leadsUntil = 0;
  return {
    async campaign() {
      const asked = performance.now();
      leadsUntil = (await claim(store, name)) ? asked + ttlMs : 0;
    },
    isLeader: () => performance.now() < leadsUntil,
  };
}

export async function check(sim: Sim, candidateOf: typeof right): Promise<void> {
  const candidates: Candidate[] = [];
  let leadersMax = 0;
  const stand = async (candidate: Candidate): Promise<void> => {
    candidates.push(candidate);
    for (let round = 0; round < 6 || leadersMax === 0; round++) {
      await retry(() => candidate.campaign());
      leadersMax = Math.max(leadersMax, candidates.filter((each) => each.isLeader()).length);
      await sleep(1000);
    }
    candidates.splice(candidates.indexOf(candidate), 1);
  };
  const names = ['a', 'b'];
  await Promise.all(names.map((name) => sim.run(name, (store) => stand(candidateOf(store, name)))));

  assert.equal(leadersMax, 1, 'There were two leaders at the same time.');
}
