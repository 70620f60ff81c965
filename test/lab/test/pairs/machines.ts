/** Provides pairs of buggy and correct state machines, and of programs that use a state machine. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { onEach, type Pair } from './pair.ts';

const fixture = (name: string) => new URL(`./fixtures/${name}.ts`, import.meta.url);

const submit = async (store, command) => (await store.machine('shop').submit(command)).result;

/** Two users compete for a seat, and each then reserves and cancels a seat of their own. */
async function reserveSeats(sim) {
  const results = await onEach(sim, ['ann', 'bob'], async (store, user) => {
    const request = { id: `${user}/1`, type: 'reserve', seat: 'front', user };
    const isReserved = await submit(store, request);
    await submit(store, { id: `${user}/2`, type: 'reserve', seat: user, user });
    await submit(store, { id: `${user}/3`, type: 'cancel', seat: user, user });
    await submit(store, request); // a double click
    return isReserved;
  });
  assert.ok(results.includes(true), 'Nobody got the seat.');
  assert.equal(await sim.cluster.machine('shop').query('ann'), undefined);
}

/** `simulate` finds these mistakes itself, by comparing instances of the state machine. */
function machinePair(name: string, source: string, file: string, symptom: RegExp): Pair {
  const [wrong, correct] = [file, 'shop'].map(fixture);
  return { name, source, options: { retry: true }, symptom, test: reserveSeats, wrong, correct };
}

const cancelledSuccessor: Pair = {
  name: 'a cancellation that was decided for one reservation hits the next',
  source: 'https://github.com/mollie/WooCommerce/issues/139',
  options: { retry: true, machines: { shop: fixture('shop') } },
  symptom: /new reservation was cancelled/,
  async test(sim, cancelUnpaid) {
    await submit(sim.cluster, { id: '1', type: 'reserve', seat: 'front', user: 'ann' });
    const [, , isReserved] = await Promise.all([
      sim.run('webhook', (store) =>
        cancelUnpaid(store, { id: '2', type: 'cancel', seat: 'front' }),
      ),
      sim.run('ann', (store) =>
        submit(store, { id: '3', type: 'cancel', seat: 'front', user: 'ann' }),
      ),
      sim.run('bob', async (store) => {
        await sleep(20);
        return await submit(store, { id: '4', type: 'reserve', seat: 'front', user: 'bob' });
      }),
    ]);
    const holder = await sim.cluster.machine('shop').query('front');
    assert.equal(holder, isReserved ? 'bob' : undefined, 'The new reservation was cancelled.');
  },
  async wrong(store, command) {
    if ((await store.machine('shop').query('front')) === 'ann') await submit(store, command);
  },
  correct: (store, command) => submit(store, { ...command, user: 'ann' }),
};

export const machines = [
  machinePair(
    'a snapshot omits the table that detects repeated requests',
    'https://github.com/pawelkaczor/akka-ddd/issues/71',
    'forgetful-shop',
    /snapshot\(\) omits part of the state/,
  ),
  machinePair(
    'restoring a snapshot keeps entries that the snapshot no longer has',
    'https://github.com/jgroups-extras/jgroups-raft/issues/301',
    'merging-shop',
    /restore\(\)/,
  ),
  machinePair(
    "a command compares a deadline with the node's clock",
    'https://github.com/hashicorp/nomad/pull/13725',
    'clock-shop',
    /clock|Date\.now/,
  ),
  cancelledSuccessor,
];
