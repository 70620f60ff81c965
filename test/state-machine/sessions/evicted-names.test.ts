/**
 * Tests that retries are still deduplicated after a named session has been evicted to make space
 * for others. The store remembers the highest serial number of each evicted name. A session is the
 * nodes' record of one client's recent writes, each with a serial number, which lets them recognize
 * a retry instead of applying it twice. An application names a session with `once: { session,
 * serial }`. A data format is a numbered version of the on-disk layout (see docs/compatibility.md).
 */
import test from 'ava';
import * as fc from 'fast-check';
import { bytesOf } from '../../../src/protocol/snapshot-format.ts';
import type { StoreOptions } from '../../../src/replica/boot.ts';
import { EvictedNames } from '../../../src/state-machine/sessions/evicted-names.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import { apply, type Command } from '../../protocol/batches.ts';
import { restore, snapshotOf } from '../../protocol/snapshots.ts';

const pay: Command = { kind: 'increment', key: 'paid', value: 1 };

class Shop {
  readonly machine: StateMachine;
  index = 0;
  timeMs = 0;

  constructor(options: StoreOptions = {}) {
    this.machine = new StateMachine({ sessionsMax: 2, sessionTtlMs: 1_000, ...options });
  }

  /** Registers the name as a client does, writes, and returns the outcome. */
  write(name: string, serial = 1, commands: Command[] = [pay], args: object = { args: [] }) {
    const { machine, timeMs } = this;
    const register: Command = { kind: 'register', key: name, ...args };
    const [opened] = apply(machine, ++this.index, { commands: [register], timeMs });
    if (opened?.outcome !== 'registered') return opened?.outcome;
    const [clientId = 0] = opened.result as number[];
    const batch = { commands, clientId, firstSerial: serial, timeMs };
    return apply(machine, ++this.index, batch)[0]?.outcome;
  }

  fill(prefix: string, count = 3): void {
    for (let at = 0; at < count; at += 1) this.write(`${prefix} ${at}`, 1, []);
  }

  get paid(): unknown {
    return this.machine.entries().get('paid');
  }
}

test('a write is not applied again when it is retried, however often its session was evicted in between', (t) => {
  const shop = new Shop();
  shop.write('ann', 5);

  for (const round of ['a', 'b', 'c']) {
    shop.fill(round);
    t.is(shop.write('ann', 5), 'responded-long-ago');
  }

  t.is(shop.write('ann', 6), 'ok');
  t.is(shop.paid, 2);
});

test('an atomic write with several commands uses up only one serial number of an evicted session', (t) => {
  const shop = new Shop();
  shop.write('ann', 1, [{ kind: 'atomic', key: '' }, pay, { ...pay, key: 'other' }]);
  shop.fill('others');

  t.is(shop.write('ann', 2), 'ok');
});

test('an evicted name is forgotten sessionTtlMs after its last use, and not before', (t) => {
  const shop = new Shop();
  shop.write('ann');
  shop.write('bob');
  shop.fill('others');

  shop.timeMs = 1_000;
  t.is(shop.write('ann'), 'responded-long-ago');
  shop.timeMs = 1_001;
  t.is(shop.write('bob'), 'ok');
  t.is(shop.write('bob'), 'ok');
  t.is(shop.paid, 3);
});

test('when the table of evicted names is full, new names are rejected and known ones are served, until entries expire', (t) => {
  const shop = new Shop({ evictedNamesMax: 3 });
  for (const name of 'abcde') shop.write(name);
  const full = snapshotOf(shop.machine).length;

  t.is(shop.write('new'), 'full');
  t.is(shop.write('a'), 'responded-long-ago');
  t.is(shop.write('a', 2), 'ok');
  shop.timeMs = 2_000;
  for (let entry = 0; entry < 1_024; entry += 1) shop.write('late', 1, []);

  t.true(snapshotOf(shop.machine).length < full);
  t.is(shop.write('new'), 'ok');
});

test('a snapshot contains the evicted names as they were when it started @slow', (t) => {
  const shop = new Shop();
  for (let order = 0; order < 3_000; order += 1) shop.write(`order ${order}`);
  const digest = shop.machine.digest();

  const snapshot = shop.machine.snapshot();
  for (let order = 0; order < 3_000; order += 1) shop.write(`order ${order}`, 2);
  const heir = new Shop();
  restore(heir.machine, bytesOf(snapshot));

  t.is(heir.machine.digest(), digest);
  t.is(heir.write('order 7'), 'responded-long-ago');
  t.is(heir.write('order 7', 2), 'ok');
});

test('in a log in data format 2, a retry after eviction is applied again, as in the release that wrote the log', (t) => {
  const shop = new Shop();
  shop.write('ann', 1, [pay], {});
  shop.fill('others');

  shop.write('ann', 1, [pay], {});

  t.is(shop.paid, 2);
});

test('under random calls of add() and take(), EvictedNames behaves like a map from names to their highest serial numbers @slow', async (t) => {
  const step = fc.record({ name: fc.nat(5_000), serial: fc.nat(9), isTaken: fc.boolean() });
  const property = fc.property(fc.array(step, { minLength: 3_000, maxLength: 6_000 }), (steps) => {
    const table = new EvictedNames();
    const model = new Map<number, number>();
    for (const { name, serial, isTaken } of steps) {
      if (isTaken && table.take(`${name}`)?.serial !== model.get(name)) return false;
      if (isTaken) model.delete(name);
      else model.set(name, Math.max(serial, model.get(name) ?? 0));
      if (!isTaken) table.add(`${name}`, { serial, usedAtMs: 0 });
    }
    return table.size === model.size;
  });

  await t.notThrowsAsync(fc.assert(property, { seed: 1, numRuns: 5 }));
});

test('the hash of a name matches the recorded value, because snapshots store it', (t) => {
  const table = new EvictedNames();

  table.add('order 1', { serial: 2, usedAtMs: 3 });

  const [[shard, rows] = [0, new Uint8Array()]] = table.snapshot;
  t.deepEqual([shard, ...new Float64Array(rows.slice().buffer)], [201, 1859267830854658, 2, 3]);
});
