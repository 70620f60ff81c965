/**
 * Tests which data counts toward the store's size limit when that limit is derived from the
 * available memory. The floor is the size that the store may always reach. Custom state machines
 * use the same memory as the keys. So do idempotency records, the stored results of calls that had
 * an idempotency key (`once`).
 */
import test from 'ava';
import { StoreLimit } from '../../src/replica/store-limit.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, clock, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

const mebi = 2 ** 20;

function limitWith({
  keysBytes = 0,
  otherBytes = 0,
  touchedBytes = 0,
  commandBytes = 0,
}): StoreLimit {
  const records = {
    byteLength: (keysBytes + commandBytes) * mebi,
    countedBytes: keysBytes * mebi,
    once: { commandBytes: commandBytes * mebi },
    size: 0,
    leased: { size: 0 },
    memory: { touchedCount: 16 * touchedBytes },
    history: { limits: { historyBytesMax: 8 * mebi } },
  };
  const limit = new StoreLimit({
    limits: { storeBytesBySize: [64 * mebi], leastBytesBySize: [16 * mebi] },
    members: { ids: ['n1'] },
    machine: { records, byteLength: records.byteLength + otherBytes * mebi },
  });
  limit.measure();
  return limit;
}

function quotaWith(sizes): number[] {
  const { quota } = limitWith(sizes);
  return [quota.bytesMax / mebi, quota.bytesMin / mebi];
}

test('a store above its floor leaves space for a custom state machine, whose size is not always known', (t) => {
  t.is(limitWith({ keysBytes: 1 }).fullBytes, 22 * mebi);
  t.is(limitWith({ keysBytes: 40 }).fullBytes, 48 * mebi);
});

test('leases, custom state machines and heavy fragmentation lower the limit, but not below the floor', (t) => {
  t.deepEqual(quotaWith({ keysBytes: 60, touchedBytes: 88 }), [64, 16]);
  t.deepEqual(quotaWith({ otherBytes: 2 }), [58, 14]);
  t.deepEqual(quotaWith({ keysBytes: 60, touchedBytes: 90 }), [58, 16]);
  t.deepEqual(quotaWith({ keysBytes: 60, touchedBytes: 200 }), [16, 16]);
  t.deepEqual(quotaWith({ keysBytes: 200, touchedBytes: 250 }), [64, 16], 'a larger store');
});

test('idempotency records of state machine commands reduce the space for keys only once they exceed an eighth of the limit', (t) => {
  t.deepEqual(quotaWith({ commandBytes: 8 }), [64, 16]);
  t.deepEqual(quotaWith({ commandBytes: 10 }), [62, 14]);
  t.falsy(limitWith({ keysBytes: 64, commandBytes: 8 }).quota.isOverdrawn);
  t.true(limitWith({ keysBytes: 64, commandBytes: 9 }).quota.isOverdrawn);
});

test("each key's overhead counts toward the limit, including after a snapshot is restored", (t) => {
  const keysTaken = (limitArguments: number[], setArguments?: number[]): number => {
    const [first, second] = [new StateMachine(), new StateMachine()];
    const limit = { kind: 'limit', key: '', args: limitArguments };
    apply(first, 1, { commands: [clock('run'), limit] });
    restore(second, snapshotOf(first));
    const keys = Array.from({ length: 300 }, (_, at) => `${100 + at}`);
    apply(second, 2, { commands: keys.map((key) => set(key, 'four', setArguments)) });
    return second.size;
  };

  // A key counts 40 bytes, and 48 with a TTL.
  t.is(keysTaken([10_000]), 250);
  t.is(keysTaken([10_000, 60, 2_000]), 100);
  t.is(keysTaken([10_000, 60, 2_000], [-1, 0, 60_000]), 73);
  t.is(keysTaken([10_000, 60, 8_000]), 200);
});
