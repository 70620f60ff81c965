/**
 * Provides `runSeeds` for etcd mutants: it runs generated programs against the simulated etcd and
 * names the violated invariant. This file runs inside the mutated copy of the source (see copy.ts).
 */
import type { SeedsTask } from '../../src/lab/sim/simulation.ts';
import { DrivenEtcd } from '../etcd/simulated/driven.ts';
import { runGenerated } from '../etcd/simulated/generated.ts';
import { generatedSeeds } from './generated-seeds.ts';

const runGeneratedSeeds = generatedSeeds(
  (seed) => runGenerated('store', seed, 20),
  [
    [/^the model cannot/, 'a model explains all calls'],
    [/^no progress/, 'all that can go on does so'],
    [/^a call has failed/, 'a call fails only for a reason'],
    [/^it has ended/, 'a lock, a lease or a watch ends only for a reason'],
    [/^/, 'a watch has each change once, and in order'],
  ],
);

/** Generated programs rarely lose the response to a write that has no idempotency key. */
async function isLostWriteRepeated(): Promise<boolean> {
  const etcd = new DrivenEtcd();
  const client = etcd.client();
  const store = await etcd.until(client.open({ exactlyOnce: false }));
  const lose = (direction) =>
    direction === 'response' && client.hazards.delete(lose) ? Infinity : 0;
  client.hazards.add(lose);
  await etcd.until(store.set('a', 1).catch(() => undefined));
  const { version } = await etcd.until(store.entry('a'));
  await etcd.until(store.close());
  return version > 1;
}

export async function runSeeds(task: SeedsTask): Promise<object[]> {
  if (!(await isLostWriteRepeated())) return await runGeneratedSeeds(task);
  const violation = { invariant: 'a write is applied at most once', text: 'it was applied twice' };
  return [{ seed: task.firstSeed, counts: { simulatedMs: 0 }, violation }];
}
