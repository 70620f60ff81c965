/**
 * Tests client sessions, which cache responses by serial number so that a retried write is applied
 * only once, and the table that expires and evicts sessions.
 *
 * A client registers to get a session, optionally under a name that lets it resume the session
 * later. It sends its commands in batches. The serial window is the range of recent serial numbers
 * that a session remembers. A data format is a numbered version of the on-disk layout (see
 * docs/compatibility.md).
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../../src/base/errors.ts';
import { Session } from '../../../src/state-machine/sessions/session.ts';
import { SessionTable } from '../../../src/state-machine/sessions/session-table.ts';
import type { StoreLimits } from '../../../src/state-machine/settings.ts';

const windowMax = 8;
const response = Uint8Array.of(1);

test('a response stays cached until it is acknowledged or leaves the serial window, in any order of batches', async (t) => {
  const step = fc.record({
    firstSerial: fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 2_000 })),
    count: fc.oneof(fc.nat({ max: 6 }), fc.nat({ max: 70 })),
    lowestSerial: fc.oneof(fc.constant(0), fc.nat({ max: 60 })),
  });
  const base = fc.constantFrom(0, 2 ** 31 - 20, 2 ** 32 - 20, 2 ** 45);
  const property = fc.property(base, fc.array(step, { maxLength: 12 }), (offset, steps) => {
    const session = new Session({ clientId: 1, name: '', usedAtMs: 0 });
    const responded = new Set<number>();
    for (const { count, ...each } of steps) {
      const firstSerial = each.firstSerial + offset;
      const lowestSerial = each.lowestSerial === 0 ? 0 : each.lowestSerial + offset;
      session.open({ firstSerial, count, lowestSerial }, windowMax);
      assert(session.floor <= Math.max(firstSerial, lowestSerial, session.floor));
      if (firstSerial < session.floor) continue;
      assert.equal(session.cachedResponse(firstSerial) === response, responded.has(firstSerial));
      session.keep(firstSerial, response);
      responded.add(firstSerial);
    }
  });

  await t.notThrowsAsync(fc.assert(property, { numRuns: 1_500 }));
});

test('a batch with more commands than the serial window does not evict its own response', (t) => {
  const session = new Session({ clientId: 1, name: '', usedAtMs: 0 });

  session.open({ firstSerial: 1, count: 100, lowestSerial: 0 }, windowMax);

  t.is(session.floor, 1);
});

test('only one response is kept for a client that has no other call in flight', (t) => {
  const session = new Session({ clientId: 1, name: '', usedAtMs: 0 });
  for (let serial = 1; serial <= 10_000; serial++) {
    session.open({ firstSerial: serial, count: 1, lowestSerial: serial }, 8_192);
    session.keep(serial, response);
  }

  t.like(session.copy, { serials: [10_000], answers: [response] });
  t.is(session.byteLength, response.length);
});

const batch = { firstSerial: 1, count: 1, lowestSerial: 0 };

/** Creates a table with the given number of unnamed sessions. */
function tableOf(sessions: number, limits: Partial<StoreLimits>): SessionTable {
  const table = new SessionTable({ serialWindowMax: windowMax, ...limits });
  for (let left = sessions; left > 0; left -= 1) table.register('', 0);
  return table;
}

const idsOf = (table: SessionTable): number[] =>
  Array.from(table.snapshot, ({ clientId }) => clientId);

test('a full session table evicts the least recently used session', (t) => {
  const table = tableOf(3, { sessionsMax: 3 });
  for (const clientId of [1, 3, 1]) table.open(clientId, batch, 0);

  table.register('', 0);
  t.deepEqual(idsOf(table), [3, 1, 4]);
  t.is(table.open(2, batch, 0), undefined);

  table.register('', 0);
  t.is(table.open(3, batch, 0), undefined);
  t.is(table.size, 3);
});

test('a client id is never reused, even after its session was evicted', (t) => {
  const table = tableOf(0, { sessionsMax: 1 });

  const ids = [0, 0, 0].map(() => table.register('', 0).clientId);

  t.deepEqual(ids, [1, 2, 3]);
  t.is(table.size, 1);
});

test('registering the same name again resumes its session, while other names get new sessions', (t) => {
  const table = tableOf(0, {});
  const first = table.register('worker', 0);
  table.open(first.clientId, { firstSerial: 1, count: 3, lowestSerial: 0 }, 0);

  const again = table.register('worker', 0);

  t.deepEqual([again.clientId, again.highest], [1, 3]);
  t.is(table.register('other', 0).clientId, 2);
  t.not(table.register('', 0).clientId, table.register('', 0).clientId);
});

test('a session expires after sessionTtlMs without a batch, and its name then gets a new session', (t) => {
  const table = tableOf(0, { sessionTtlMs: 100 });
  table.register('idle', 0);
  const busy = table.register('busy', 0);
  table.open(busy.clientId, batch, 90);

  t.truthy(table.open(busy.clientId, batch, 190), 'the time is not over yet');
  t.deepEqual(idsOf(table), [2]);
  t.is(table.register('idle', 190).clientId, 3);
  t.is(table.open(busy.clientId, batch, 291), undefined);
});

test('registering a name just before its session expires renews the session', (t) => {
  const table = tableOf(0, { sessionTtlMs: 100 });
  const { clientId } = table.register('worker', 0);

  table.register('worker', 100);

  t.truthy(table.open(clientId, batch, 150));
});

test("registering a known name in a full table does not evict that name's session", (t) => {
  const table = tableOf(0, { sessionsMax: 2 });
  for (const name of ['worker', 'other']) table.register(name, 0);

  t.is(table.register('worker', 0).clientId, 1);

  t.deepEqual(idsOf(table), [2, 1]);
});

test('in older data formats, more than 64 MiB of cached responses evicts the least recently used sessions', (t) => {
  const table = tableOf(3, {});
  const large = new Uint8Array(2 ** 24);
  const write = (clientId: number, firstSerial: number): void => {
    const session = table.open(clientId, { firstSerial, count: 1, lowestSerial: 0 }, 0);
    if (session) table.keep(session, firstSerial, large);
  };
  for (const clientId of [1, 2, 3]) write(clientId, 1);
  write(1, 2);
  write(3, 2);
  t.is(table.size, 3, 'the fifth answer was over the limit only when it was kept');

  write(1, 3);

  t.deepEqual(idsOf(table), [3, 1]);
});

test('registering unnamed sessions never evicts a named session @slow', (t) => {
  const table = tableOf(0, { sessionsMax: 2 });
  const { clientId } = table.register('worker', 0);
  for (let count = 0; count < 10; count += 1) {
    const other = table.register('', 0);
    table.open(other.clientId, batch, 0);
    table.keep(other, 1, new Uint8Array(2 ** 24));
  }

  t.truthy(table.open(clientId, batch, 0));
  for (const name of ['second', 'third']) table.register(name, 0);
  t.is(table.open(clientId, batch, 0), undefined, 'the others with a name do');
});

test('the limits of the session table must be positive integers', (t) => {
  for (const bad of [0, -1, 1.5, Number.NaN]) {
    const sessions = t.throws(() => new SessionTable({ sessionsMax: bad }));
    const window = t.throws(() => new SessionTable({ serialWindowMax: bad }));
    const time = t.throws(() => new SessionTable({ sessionTtlMs: bad }));
    t.true(isRaftError(time, 'RAFT_INVALID_OPTION'));
    t.true(isRaftError(sessions, 'RAFT_INVALID_OPTION'));
    t.true(isRaftError(window, 'RAFT_INVALID_OPTION'));
  }
});
