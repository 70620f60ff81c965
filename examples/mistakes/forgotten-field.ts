/** A state machine numbers tickets. Its snapshot lacks the counter, so a restart begins at 1 again. */
import assert from 'node:assert/strict';
import type { Machine } from 'balsa';
import type { Sim } from 'balsa/test';

/** This file is the module of both machines. Its URL says which one it makes. */
export const wrong: Record<string, URL> = { tickets: new URL('?wrong', import.meta.url) };
export const right: Record<string, URL> = { tickets: new URL('?right', import.meta.url) };
const isWrong = import.meta.url.endsWith('?wrong');

export function createStateMachine(): Machine {
  const state = { titles: [] as string[], next: 1 };
  return {
    apply(title: string) {
      state.titles.push(title);
      return state.next++;
    },
    query: () => state.titles,
    snapshot: () => Buffer.from(JSON.stringify(isWrong ? { titles: state.titles } : state)),
    restore: (bytes) => void Object.assign(state, JSON.parse(Buffer.from(bytes).toString())),
  };
}

/** It restarts no node, and does not look at the numbers. */
export async function check(sim: Sim): Promise<void> {
  const tickets = sim.cluster.machine('tickets');
  await tickets.submit('no coffee');
  await tickets.submit('no milk');

  assert.deepEqual(await tickets.query('titles'), ['no coffee', 'no milk']);
}
