/**
 * Tests the basics of the store's state machine: applying batches of commands, deduplicating
 * retries through client sessions, conditional writes, the key limit and reads. A batch is a group
 * of commands that a client sends in one request. A session is the nodes' record of one client's
 * recent writes, each with a serial number, which lets them recognize a retry instead of applying
 * it twice. An outcome is the status code of one command. A "pitfall" is a numbered category of
 * bugs in docs/internals/mutation-tests.md.
 */
import test from 'ava';
import { isRaftError } from '../../src/base/errors.ts';
import { BatchWriter } from '../../src/protocol/batch-writer.ts';
import type { ByteRange } from '../../src/protocol/bytes.ts';
import { EncodedValue } from '../../src/protocol/value.ts';
import { skipEntry } from '../../src/state-machine/commands/revision-skip.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import {
  apply,
  applyEach,
  ask,
  type Batch,
  type Command,
  clock,
  del,
  get,
  payloadOf,
  register,
  set,
  stampOf,
} from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';

function outcomes(machine: StateMachine, index: number, ...batches: Batch[]): string[] {
  return apply(machine, index, ...batches).map(({ outcome }) => outcome);
}

function restored(machine: StateMachine): StateMachine {
  const copy = new StateMachine();
  restore(copy, snapshotOf(machine));
  return copy;
}

function contents(machine: StateMachine): Record<string, unknown> {
  return Object.fromEntries(machine.entries());
}

/** A machine with a session for client 1. */
function withClient(options: object = {}): StateMachine {
  const machine = new StateMachine(options);
  apply(machine, 1, { commands: [register] });
  return machine;
}

test('a write is applied once, and not at all if its session is unknown or expired, or its serial number was already acknowledged', (t) => {
  const machine = withClient({ sessionsMax: 2 });
  const ofClient = (
    clientId: number,
    firstSerial: number,
    value: number,
    lowestSerial = 0,
  ): Batch => ({
    clientId,
    firstSerial,
    lowestSerial,
    commands: [set('k', value)],
  });

  t.deepEqual(outcomes(machine, 2, ofClient(9, 1, 1)), ['session-expired']);
  t.is(machine.size, 0);
  const first = apply(machine, 3, ofClient(1, 1, 1));
  t.deepEqual(first, [{ outcome: 'ok', index: 3, revision: 2 }]);
  t.deepEqual(apply(machine, 4, ofClient(1, 1, 2)), first);
  t.deepEqual(contents(machine), { k: 1 });
  t.deepEqual(outcomes(machine, 5, ofClient(1, 3, 3, 3)), ['ok']);
  t.deepEqual(outcomes(machine, 6, ofClient(1, 2, 4)), ['responded-long-ago']);
  t.deepEqual(contents(machine), { k: 3 });
  apply(machine, 7, { commands: [register, register] });
  t.deepEqual(outcomes(machine, 8, ofClient(1, 4, 5)), ['session-expired']);
  t.deepEqual(contents(machine), { k: 3 });
});

test('two clients that use the same serial number are not mistaken for retries of each other', (t) => {
  const machine = withClient();
  apply(machine, 2, { commands: [register] });

  const first = outcomes(machine, 3, { clientId: 1, firstSerial: 1, commands: [set('k', 1)] });
  const second = outcomes(machine, 4, { clientId: 2, firstSerial: 1, commands: [set('k', 2)] });

  t.deepEqual([first, second], [['ok'], ['ok']]);
  t.deepEqual(contents(machine), { k: 2 });
});

test('clients that register in one entry get different ids', (t) => {
  const machine = new StateMachine();

  const responses = apply(machine, 7, { commands: [register] }, { commands: [register, register] });

  t.deepEqual(
    responses.map(({ result }) => result),
    [
      [1, 0],
      [2, 0],
      [3, 0],
    ],
  );
  t.deepEqual(
    responses.map(({ index }) => index),
    [7, 7, 7],
  );
});

test('a batch that is resent after its response was lost is applied once (pitfall 33)', (t) => {
  const machine = withClient();
  const increment: Batch = {
    clientId: 1,
    firstSerial: 1,
    commands: [
      set('n', 1),
      { kind: 'cas', key: 'n', expected: 1, value: 2 },
      del('gone'),
      set('n', 3),
    ],
  };
  const first = apply(machine, 2, increment);
  apply(machine, 3, { commands: [set('n', 99)] });

  const again = apply(machine, 4, increment, increment);

  t.deepEqual(again, [...first, ...first]);
  t.deepEqual(contents(machine), { n: 99 });
});

test('cas distinguishes an empty value from a missing key', (t) => {
  const machine = new StateMachine();
  const empty = new EncodedValue(new Uint8Array());
  const cas = (key: string, expected: unknown): Command => ({
    kind: 'cas',
    key,
    expected,
    value: 1,
  });
  apply(machine, 1, { commands: [set('k', empty)] });
  const { revision } = machine;

  machine.apply(payloadOf([{ commands: [cas('k', undefined), cas('missing', empty)] }]), {
    index: 2,
    term: 1,
  });

  t.is(machine.revision, revision);
  t.deepEqual(outcomes(machine, 3, { commands: [cas('k', empty)] }), ['ok']);
});

test("when the store is reopened, the time at which it last ran is recorded by the state machine's clock, not by the wall clock", (t) => {
  const machine = new StateMachine();
  const wallClockMs = Date.UTC(2027, 0, 1);
  apply(machine, 1, { timeMs: 1_000, commands: [clock('first', 1_000, wallClockMs)] });
  apply(machine, 2, { timeMs: 2_000, commands: [set('k', 1)] });

  apply(machine, 3, { timeMs: 2_000, commands: [clock('second', 9_000, wallClockMs + 8_000)] });

  t.deepEqual(machine.lastRun, { endMs: 2_000, revision: machine.revision });
});

test('restoring the same backup a second time starts at a higher revision, so that no revision is reused', (t) => {
  const revisionAt = (wallClockMs: number): number => {
    const machine = new StateMachine();
    const { payload, index, term } = skipEntry({ index: 0, term: 1 }, wallClockMs);
    machine.apply({ bytes: payload, start: 0, end: payload.length }, { index, term });
    return machine.revision;
  };

  for (const year of [2026, 2086]) {
    const wallClockMs = Date.UTC(year, 0, 1);
    t.is(revisionAt(wallClockMs + 1_000) - revisionAt(wallClockMs), 4_000_000);
  }
});

test('cas creates a missing key, reports a mismatch with the current value, and replaces a matching value', (t) => {
  const machine = new StateMachine();
  const put = (key: string, expected: unknown, value: unknown): Batch => ({
    commands: [{ kind: 'cas', key, expected, value }],
  });

  t.deepEqual(outcomes(machine, 1, put('k', undefined, 'v1')), ['ok']);
  const [refused] = apply(machine, 2, put('k', undefined, 'v2'));
  t.like(refused, { outcome: 'mismatch', revision: 2, result: { value: 'v1', revision: 2 } });
  const missing = apply(machine, 3, put('other', 'v1', 'v2'));
  t.deepEqual(missing, [{ outcome: 'mismatch', index: 3, revision: 2 }]);
  t.deepEqual(outcomes(machine, 4, put('k', 'v1', { deep: [1] })), ['ok']);
  t.deepEqual(outcomes(machine, 5, put('k', { deep: [1] }, 'v3')), ['ok']);
  t.deepEqual(contents(machine), { k: 'v3' });
  t.is(machine.entries().get('other'), undefined);
});

test('100 conditional writes that are retried over a lossy link are each applied once', (t) => {
  const machine = withClient();
  let index = 1;
  let dice = 7;
  let unknown = 0;
  const isLost = (): boolean => {
    dice = (dice * 1103515245 + 12345) % 2 ** 31;
    return dice % 10 === 0;
  };
  const applied: unknown[] = [];

  for (let version = 1; version <= 100; version++) {
    const expected = version === 1 ? undefined : version - 1;
    const put: Command = { kind: 'cas', key: 'k', expected, value: version };
    const write: Batch = { clientId: 1, firstSerial: version, commands: [put] };
    for (let isKnown = false; !isKnown;) {
      if (isLost()) continue;
      const [response] = apply(machine, ++index, write);
      t.is(response?.outcome, 'ok');
      isKnown = !isLost();
      if (!isKnown) unknown++;
      else applied.push(response?.index);
    }
  }

  t.true(unknown > 0);
  t.is(new Set(applied).size, 100);
  t.deepEqual(contents(machine), { k: 100 });
});

test('each batch in an entry gets the outcomes of its own commands', (t) => {
  const machine = withClient();

  const responses = applyEach(
    machine,
    { index: 2, term: 1 },
    { commands: [set('a', 1), del('nothing')] },
    { clientId: 77, firstSerial: 4, commands: [set('a', 2)] },
    { clientId: 1, firstSerial: 1, commands: [del('a')] },
  );

  t.deepEqual(
    responses.map((batch) => batch.map(({ outcome }) => outcome)),
    [['ok', 'absent'], ['session-expired'], ['ok']],
  );
});

test('a command that fails gets an error outcome, and the rest of its batch is still applied (pitfall 37)', (t) => {
  const machine = withClient({ keysMax: 2 });
  const commands = [
    set('a', 1),
    set('b', 1),
    set('c', 1),
    get('a'),
    register,
    set('a', 2),
    del('b'),
    set('d', 1),
  ];

  const first = apply(machine, 2, { clientId: 1, firstSerial: 1, commands });

  t.deepEqual(
    first.map(({ outcome }) => outcome),
    ['ok', 'ok', 'full', 'refused', 'refused', 'ok', 'ok', 'ok'],
  );
  t.deepEqual(contents(machine), { a: 2, d: 1 });
  t.deepEqual(apply(machine, 3, { clientId: 1, firstSerial: 1, commands }), first);
  t.deepEqual(
    outcomes(machine, 4, { commands: [{ kind: 'cas', key: 'e', expected: undefined, value: 1 }] }),
    ['full'],
  );
});

test('at keysMax, existing keys can still be overwritten, and not even an atomic write can add a key', (t) => {
  const machine = new StateMachine({ keysMax: 2 });
  const together: Command = { kind: 'atomic', key: '' };
  t.deepEqual(
    outcomes(machine, 1, { commands: [together, set('a', 1), set('b', 1), set('c', 1)] }),
    ['full', 'refused', 'refused', 'refused'],
  );

  apply(machine, 2, { commands: [together, set('a', 1), set('b', 1)] });

  const longer = set('a', 'a longer value than before');
  t.deepEqual(outcomes(machine, 3, { commands: [longer, set('c', 1)] }), ['ok', 'full']);
  t.deepEqual(outcomes(machine, 4, { commands: [together, longer, del('b')] })[0], 'ok');
});

test('a malformed entry throws before any part of it is applied (pitfall 37)', (t) => {
  const machine = withClient();
  const good: Batch = { clientId: 1, firstSerial: 1, commands: [set('a', 1)] };
  const entry = payloadOf([good, good, { commands: [set('b', 1), set('c', 1)] }]);
  const before = machine.digest();

  for (const end of [entry.end - 8, entry.end - 1, 8]) {
    const error = t.throws(() => machine.apply({ ...entry, end }, { index: 2, term: 1 }));
    t.true(isRaftError(error, 'RAFT_BROKEN_INVARIANT'));
  }

  t.is(machine.digest(), before);
  t.deepEqual(outcomes(machine, 2, good), ['ok']);
});

test('applying an entry with a repeated, lower or invalid index throws RAFT_BROKEN_INVARIANT', (t) => {
  const machine = withClient();
  apply(machine, 5, { commands: [set('a', 1)] });

  for (const index of [5, 4, 0, -1, Number.NaN, 2 ** 53]) {
    const error = t.throws(() => apply(machine, index, { commands: [set('a', 2)] }));
    t.true(isRaftError(error, 'RAFT_BROKEN_INVARIANT'));
  }

  t.deepEqual(contents(machine), { a: 1 });
});

test('the state does not share memory with the log entry that produced it (pitfalls 37, 42)', (t) => {
  const machine = withClient();
  const entry = payloadOf([
    { commands: [set('key', 'value'), set('a long key of many characters', { list: [1, 2] })] },
  ]);
  machine.apply(entry, { index: 2, term: 1 });
  const before = machine.digest();

  entry.bytes.fill(0xff);

  t.is(machine.digest(), before);
  t.deepEqual(contents(machine), {
    key: 'value',
    'a long key of many characters': { list: [1, 2] },
  });
});

test('log indexes and serial numbers near 2^31, 2^32 and 2^40 work correctly (pitfall 44)', (t) => {
  for (const start of [2 ** 31 - 2, 2 ** 32 - 2, 2 ** 40]) {
    const machine = withClient();
    for (let i = 0; i < 4; i++) {
      const write = { clientId: 1, firstSerial: start + i, commands: [set('k', i)] };
      t.like(apply(machine, start + 2 * i, write), [{ outcome: 'ok', index: start + 2 * i }]);
    }
    const copy = restored(machine);

    const again = { clientId: 1, firstSerial: start + 1, commands: [set('k', 'again')] };
    t.like(apply(copy, start + 20, again), [{ outcome: 'ok', index: start + 2 }]);
    t.deepEqual(contents(copy), { k: 3 });
  }
});

test('100,000 commands in one batch are applied once and get a compact response @slow', (t) => {
  const machine = withClient();
  const count = 100_000;
  const writer = new BatchWriter();
  const bytes = Buffer.from(new SharedArrayBuffer(5 * 2 ** 20));
  writer.reset(bytes);
  for (let i = 0; i < count; i++) writer.set(`key${i}`, i);
  const end = writer.finish(stampOf({ clientId: 1, firstSerial: 1 }));
  const entry: ByteRange = { bytes, start: 0, end };

  const sizes: number[] = [];
  const responded = (response: Uint8Array): unknown => sizes.push(response.length);
  machine.apply(entry, { index: 2, term: 1 }, responded);
  machine.apply(entry, { index: 3, term: 1 }, responded);

  t.deepEqual([machine.size, machine.revision], [count, count + 1]);
  t.deepEqual(sizes, [24, 24]);
});

test('a batch of reads returns its results in the order of the requested keys', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [set('a', 'x'), set('é', { deep: [1] })] });

  t.deepEqual(ask(machine, 5, get('é'), get('none'), get('a')), [
    { outcome: 'ok', index: 5, revision: 3, result: { deep: [1] } },
    { outcome: 'absent', index: 5, revision: 3 },
    { outcome: 'ok', index: 5, revision: 3, result: 'x' },
  ]);
});

test('write commands in a read batch are rejected and change nothing', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [set('a', 1)] });
  const before = machine.digest();

  const responses = ask(machine, 1, set('a', 2), del('a'), register);

  t.deepEqual(
    responses.map(({ outcome }) => outcome),
    ['refused', 'refused', 'refused'],
  );
  t.throws(() => machine.query(payloadOf([]), 1));

  t.is(machine.digest(), before);
});

test('an invalid keysMax is rejected with RAFT_INVALID_OPTION', (t) => {
  for (const keysMax of [0, 1.5, 2 ** 23 + 1, Number.NaN]) {
    const error = t.throws(() => new StateMachine({ keysMax }));
    t.true(isRaftError(error, 'RAFT_INVALID_OPTION'));
  }
});
