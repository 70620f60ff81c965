/**
 * Tests the state machine's locks: wait queues, fencing tokens, and what happens in a new run
 * (after the cluster is closed and reopened). A fencing token is a number that increases with each
 * new holder of a lock.
 */
import * as fc from 'fast-check';
import { localLeaseState } from '../../../src/protocol/lease-update.ts';
import { EncodedValue } from '../../../src/protocol/value.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, type Command, clock, set } from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';
import { trials } from '../../support/seeds.ts';
import { sized, test } from '../../support/soak.ts';

const ttlMs = 100;

function lock(name: string, owner: string, ticket: number): Command {
  const value = new EncodedValue(Buffer.from(owner));
  return { kind: 'lock', key: name, value, args: [ttlMs, ticket] };
}

interface Place {
  readonly name: string;
  readonly owner: string;
  readonly ticket: number;
  readonly token: number;
}

sized(
  'under random operations, lock wait queues match a plain list, and each new holder is notified once @slow',
  async (t) => {
    const kind = fc.constantFrom('lock', 'lock', 'lock', 'release', 'break', 'leave', 'snapshot');
    const step = fc.tuple(kind, fc.constantFrom('a', 'b'), fc.constantFrom('x', 'y'), fc.nat(4));
    const property = fc.property(fc.array(step, { size: 'large' }), (steps) => {
      const machine = new StateMachine();
      let places: Place[] = [];
      const told = new Set<number>();
      machine.onLockUpdate = ({ token }, state) => {
        if (state !== localLeaseState.held) return;
        t.false(told.has(token));
        told.add(token);
      };
      const lineOf = (name: string): Place[] => places.filter((place) => place.name === name);
      for (const [at, [kind, name, owner, number]] of steps.entries()) {
        const ticket = number + 1;
        const own = places.find((place) => place.owner === owner && place.ticket === ticket);
        const run = (command: Command) => apply(machine, at + 1, { commands: [command] })[0];
        if (kind === 'lock') {
          const { revision = 0, result } = run(lock(name, owner, ticket)) ?? {};
          if (own === undefined) places.push({ name, owner, ticket, token: revision });
          t.like(result, { token: own?.token ?? revision });
          if (own === undefined && lineOf(name).length === 1) told.add(revision);
        } else if (kind === 'release') {
          run({ kind: 'release', key: owner, args: [ticket] });
          places = places.filter((place) => place !== own);
        } else if (kind === 'break') {
          run({ kind: 'breakLock', key: name, args: [0] });
          places = places.filter((place) => place !== lineOf(name)[0]);
        } else if (kind === 'leave') {
          run({ kind: 'leave', key: owner });
          places = places.filter((place) => place.owner !== owner);
        } else restore(machine, snapshotOf(machine));
        const holders = ['a', 'b'].flatMap((one) => lineOf(one).slice(0, 1));
        const rows = holders.map(({ name, token }) => [name, token, lineOf(name).length - 1]);
        t.deepEqual([...machine.leases.locks.page(0, Infinity).rows].sort(), rows);
        t.true(holders.every(({ token }) => told.has(token)));
        t.like(machine.leases.countsOf(owner), {
          localIdCount: places.filter((place) => place.owner === owner).length,
          held: holders.filter((place) => place.owner === owner).length,
        });
        t.is(machine.leases.size, places.length);
      }
    });

    await fc.assert(property, { numRuns: trials(2, 100) });
  },
);

test("a new lock's fencing token is higher than that of a lock that an early release (data format 2) stored as a key", (t) => {
  const machine = new StateMachine();
  const [old] = apply(machine, 1, { commands: [set('report/1', null)] });

  const [, joined] = apply(machine, 2, { commands: [clock('first'), lock('report', 'x', 1)] });

  t.like(joined?.result, { token: (old?.revision ?? 0) + 1, state: localLeaseState.held });
});

test("in a new run, the old waiters are gone and the old holder's lock expires after its TTL", (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [clock('first'), lock('l', 'x', 1), lock('l', 'y', 1)] });

  apply(machine, 2, { commands: [clock('second', 60)] });
  apply(machine, 3, { commands: [clock('third', ttlMs - 1), lock('l', 'z', 1)] });
  t.deepEqual(machine.leases.locks.page(0, Infinity).rows, [['l', 2, 1]]);

  apply(machine, 4, { commands: [], timeMs: ttlMs });
  t.deepEqual(machine.leases.locks.page(0, Infinity).rows, [['l', 4, 0]]);
});
