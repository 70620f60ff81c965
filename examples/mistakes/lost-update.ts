/** Two users join a room. Each reads the list and writes it back, so one overwrites the other. */
import assert from 'node:assert/strict';
import type { Store } from 'balsa';
import type { Sim } from 'balsa/test';
import { retry } from './retry.ts';

export async function wrong(store: Store, user: string): Promise<void> {
  const room = await store.entry<string[]>('room');
  if (room?.value.includes(user)) return;
  await store.set('room', [...(room?.value ?? []), user]);
}

/** Writes only if the list is still the one that was read. */
export async function right(store: Store, user: string): Promise<void> {
  const room = await store.entry<string[]>('room');
  if (room?.value.includes(user)) return;
  await store.set('room', [...(room?.value ?? []), user], { ifRevision: room?.revision ?? 0 });
  await right(store, user);
}

export async function check(sim: Sim, join: typeof right): Promise<void> {
  const users = ['ann', 'bob'];
  await Promise.all(users.map((user) => sim.run(user, (store) => retry(() => join(store, user)))));

  const room = await sim.cluster.get<string[]>('room');
  assert.deepEqual(room?.sort(), users, 'A user who joined is missing from the room.');
}
