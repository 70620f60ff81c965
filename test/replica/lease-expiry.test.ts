/**
 * Tests when the leader revokes a lease that belongs to a client, depending on whether it knows
 * that the client is connected. A leader may see a lease in the log before it learns of the
 * client's connection. A tick is the unit of time for a node's timers.
 */
import test from 'ava';
import { BatchReader } from '../../src/protocol/batch-reader.ts';
import { op } from '../../src/protocol/command.ts';
import { ownerName } from '../../src/protocol/frames.ts';
import { nodeBounds } from '../../src/replica/bounds.ts';
import { LeaseExpiry } from '../../src/replica/leases/lease-expiry.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock } from '../protocol/batches.ts';

const actor = 7;
const owner = ownerName('run', actor, 2);
const noticeTicks = 100;

/** Creates a leader's state with one lease, which belongs to a client's second incarnation. */
function open(): { readonly expiry: LeaseExpiry; readonly revoked: (ticks: number) => string[] } {
  const machine = new StateMachine();
  const lease = { kind: 'lease', key: owner, args: [10_000] } as const;
  apply(machine, 1, { commands: [clock('run'), lease] });
  const expiry = new LeaseExpiry({
    machine,
    bounds: nodeBounds,
    run: 'run',
    clock: { nowMs: 0, tickedMs: 0 },
    tickMs: 10,
  });
  const revoked = (ticks: number): string[] => {
    const batch = expiry.batch(ticks);
    if (batch === undefined) return [];
    const reader = new BatchReader();
    const owners: string[] = [];
    reader.reset(batch);
    while (reader.nextBatch()) {
      while (reader.nextCommand()) if (reader.op === op.leave) owners.push(reader.key());
    }
    return owners;
  };
  return { expiry, revoked };
}

test('a lease is kept if the leader first sees the lease, and learns shortly afterwards that its client is connected', (t) => {
  const { expiry, revoked } = open();
  expiry.handleClientConnected(actor, 1);
  expiry.handleClientDisconnected(actor);
  t.deepEqual(revoked(0), []);

  expiry.handleClientConnected(actor, 2);

  t.deepEqual(revoked(noticeTicks), []);
  t.is(expiry.dueTicks(noticeTicks), Number.POSITIVE_INFINITY);
});

test('a lease is revoked as soon as its client disconnects', (t) => {
  const { expiry, revoked } = open();
  expiry.handleClientConnected(actor, 2);
  t.deepEqual(revoked(0), []);

  expiry.handleClientDisconnected(actor);

  t.deepEqual(revoked(1), [owner]);
});

test('a lease is revoked after 100 ticks if the leader never learns that its client is connected', (t) => {
  const { expiry, revoked } = open();
  t.deepEqual(revoked(0), []);

  t.is(expiry.dueTicks(1), noticeTicks - 1);
  t.deepEqual(revoked(noticeTicks - 1), []);
  t.deepEqual(revoked(noticeTicks), [owner]);
});
