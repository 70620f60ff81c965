import test from 'ava';
import { BatchReader } from '../../src/protocol/batch-reader.js';
import { op } from '../../src/protocol/command.js';
import { ownerName } from '../../src/protocol/frames.js';
import { nodeBounds } from '../../src/replica/bounds.js';
import { LeaseExpiry } from '../../src/replica/leases/lease-expiry.js';
import { StateMachine } from '../../src/state-machine/state-machine.js';
import { apply, clock } from '../protocol/batches.js';

const actor = 7;
const owner = ownerName('run', actor, 2);
const noticeTicks = 100;

/** A leader with the first lease of the second incarnation of a client. */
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

test('a lease survives if the leader learns of its client after it learns of the lease', (t) => {
  const { expiry, revoked } = open();
  expiry.handleClientConnected(actor, 1);
  expiry.handleClientDisconnected(actor);
  t.deepEqual(revoked(0), []);

  expiry.handleClientConnected(actor, 2);

  t.deepEqual(revoked(noticeTicks), []);
  t.is(expiry.dueTicks(noticeTicks), Number.POSITIVE_INFINITY);
});

test('a lease is revoked as soon as its client has left', (t) => {
  const { expiry, revoked } = open();
  expiry.handleClientConnected(actor, 2);
  t.deepEqual(revoked(0), []);

  expiry.handleClientDisconnected(actor);

  t.deepEqual(revoked(1), [owner]);
});

test('a lease is revoked if the leader never learns of its client', (t) => {
  const { expiry, revoked } = open();
  t.deepEqual(revoked(0), []);

  t.is(expiry.dueTicks(1), noticeTicks - 1);
  t.deepEqual(revoked(noticeTicks - 1), []);
  t.deepEqual(revoked(noticeTicks), [owner]);
});
