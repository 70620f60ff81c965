import test from 'ava';
import { BatchReader, op } from '../../src/protocol/command.js';
import { ownerName } from '../../src/protocol/frames.js';
import { LeaseExpiry } from '../../src/replica/leases/lease-expiry.js';
import { StateMachine } from '../../src/store/state-machine.js';
import { apply, clock } from '../protocol/batches.js';

const actor = 7;
const owner = ownerName('run', actor, 2);
const newsTicks = 100;

/** A leader with the first lease of the second life of a client. */
function open(): { readonly keeper: LeaseExpiry; readonly revoked: (ticks: number) => string[] } {
  const machine = new StateMachine();
  const lease = { kind: 'lease', key: owner, args: [10_000] } as const;
  apply(machine, 1, { commands: [clock('run'), lease] });
  const keeper = new LeaseExpiry({ machine, run: 'run', startedAtMs: 0, tickMs: 10 });
  const revoked = (ticks: number): string[] => {
    const batch = keeper.batch(ticks);
    if (batch === undefined) return [];
    const reader = new BatchReader();
    const owners: string[] = [];
    reader.reset(batch);
    while (reader.nextBatch()) {
      while (reader.nextCommand()) if (reader.op === op.leave) owners.push(reader.key());
    }
    return owners;
  };
  return { keeper, revoked };
}

test('a lease stays if the leader hears of its client later than of the lease', (t) => {
  const { keeper, revoked } = open();
  keeper.clientCame(actor, 1);
  keeper.clientLeft(actor);
  t.deepEqual(revoked(0), []);

  keeper.clientCame(actor, 2);

  t.deepEqual(revoked(newsTicks), []);
  t.is(keeper.dueTicks(newsTicks), Number.POSITIVE_INFINITY);
});

test('a lease ends as soon as its client has left', (t) => {
  const { keeper, revoked } = open();
  keeper.clientCame(actor, 2);
  t.deepEqual(revoked(0), []);

  keeper.clientLeft(actor);

  t.deepEqual(revoked(1), [owner]);
});

test('a lease ends if the leader never hears of its client', (t) => {
  const { keeper, revoked } = open();
  t.deepEqual(revoked(0), []);

  t.is(keeper.dueTicks(1), newsTicks - 1);
  t.deepEqual(revoked(newsTicks - 1), []);
  t.deepEqual(revoked(newsTicks), [owner]);
});
