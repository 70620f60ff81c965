/**
 * Tests that snapshots of the state machine preserve its keys, history and sessions, and that its
 * digest detects any difference in state. The history is the old versions of keys. A session caches
 * a client's responses, so that a retried write is applied only once. The digest is a hash of the
 * state. A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isRaftError } from '../../src/base/errors.ts';
import { batchField } from '../../src/protocol/command.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { apply, ask, type Batch, del, payloadOf, register, set } from '../protocol/batches.ts';
import { restore, snapshotOf } from '../protocol/snapshots.ts';
import { changesAfter } from '../replica/watcher.ts';
import { soak, test } from '../support/soak.ts';

function outcomes(machine: StateMachine, index: number, ...batches: Batch[]): string[] {
  return apply(machine, index, ...batches).map(({ outcome }) => outcome);
}

function restored(machine: StateMachine): StateMachine {
  const copy = new StateMachine();
  restore(copy, snapshotOf(machine));
  return copy;
}

/** Creates a small state with keys, a delete, sessions and cached responses. */
function populated(): StateMachine {
  const machine = new StateMachine();
  apply(machine, 1, { commands: [register, register] });
  apply(machine, 2, {
    clientId: 2,
    firstSerial: 1,
    commands: [set('é', 1), set('b', [1]), set('', '')],
  });
  apply(machine, 3, { clientId: 1, firstSerial: 4, commands: [set('c', 'x'), del('b')] });
  return machine;
}

test('cached responses survive two snapshot restores with other writes in between (pitfall 25)', (t) => {
  const original = populated();
  const once = restored(original);
  for (const machine of [original, once]) {
    for (let index = 4; index < 14; index++) apply(machine, index, { commands: [set('p', index)] });
  }

  const twice = restored(once);

  t.is(twice.digest(), original.digest());
  const repeat: Batch = { clientId: 1, firstSerial: 4, commands: [set('c', 'again'), del('c')] };
  for (const machine of [original, twice]) {
    t.deepEqual(apply(machine, 14, repeat), [
      { outcome: 'ok', index: 3, revision: 5 },
      { outcome: 'ok', index: 3, revision: 6 },
    ]);
  }
  t.is(twice.digest(), original.digest());
});

test('a cached response does not depend on how much history the replica has retained', (t) => {
  const machines = [new StateMachine(), new StateMachine()];
  const compact = (revision: number) => ({ kind: 'compact', key: '', args: [revision] }) as const;

  const responses = machines.map((machine, at) => {
    apply(machine, 1, { commands: [register] });
    // One of them keeps its history, because it is taking a snapshot.
    if (at === 1) machine.snapshot();
    for (let index = 2; index < 100; index += 1) {
      apply(machine, index, { commands: [set('a', new Uint8Array(100_000))] });
    }
    const commands = [compact(3), compact(2)];
    return apply(machine, 100, { clientId: 1, firstSerial: 1, commands });
  });

  t.deepEqual(responses[0]?.[1]?.result, [3]);
  t.deepEqual(responses[1], responses[0]);
  t.is(machines[1]?.digest(), machines[0]?.digest());
});

test('after a restore, client ids continue in sequence and the least recently used session is evicted first', (t) => {
  const limits = { sessionsMax: 2 };
  const machine = new StateMachine(limits);
  apply(machine, 1, { commands: [register, register] });
  apply(machine, 2, { clientId: 1, firstSerial: 1, commands: [set('a', 1)] });
  const copy = new StateMachine(limits);
  restore(copy, snapshotOf(machine));

  t.deepEqual(apply(copy, 3, { commands: [register] })[0]?.result, [3, 0]);
  const write = (clientId: number): Batch => ({
    clientId,
    firstSerial: 2,
    commands: [set('a', 2)],
  });
  t.deepEqual(outcomes(copy, 4, write(2), write(1), write(3)), ['session-expired', 'ok', 'ok']);
});

test('restoring an older snapshot discards the newer state, and entries are applied from there', (t) => {
  const snapshot = snapshotOf(populated());
  const machine = populated();
  apply(machine, 90, { commands: [set('late', 1)] });

  restore(machine, snapshot);

  t.is(machine.entries().get('late'), undefined);
  t.deepEqual(outcomes(machine, 4, { commands: [set('c', 2)] }), ['ok']);
});

test('equal states have equal digests, and any difference in keys or sessions changes the digest', (t) => {
  const base = populated().digest();
  const after = (batch: Batch): string => {
    const machine = populated();
    apply(machine, 9, batch);
    return machine.digest();
  };
  const changes: Batch[] = [
    { commands: [set('c', 'y')] },
    { commands: [set('c', 'x\0')] },
    { commands: [set('d', 'x')] },
    { commands: [del('c')] },
    { commands: [register] },
    { clientId: 1, firstSerial: 6, commands: [] },
    { clientId: 2, firstSerial: 1, commands: [] },
    { clientId: 1, firstSerial: 1, lowestSerial: 2, commands: [] },
    { clientId: 1, firstSerial: 3, commands: [del('none')] },
    { clientId: 1, firstSerial: 3, commands: [set('c', 'x')] },
  ];

  const digests = [base, ...changes.map(after)];

  t.is(populated().digest(), base);
  t.is(
    new Set(digests).size,
    digests.length - 1,
    'only the batch without commands changes nothing',
  );
});

test('the digest depends on which value each key has, but not on the order in which keys were set', (t) => {
  const digestOf = (...writes: ReturnType<typeof set>[]): string => {
    const machine = new StateMachine();
    // All in one revision.
    apply(machine, 1, { commands: [{ kind: 'atomic', key: '' }, ...writes] });
    return machine.digest();
  };

  t.is(digestOf(set('a', 1), set('b', 2)), digestOf(set('b', 2), set('a', 1)));
  t.not(digestOf(set('a', 1), set('b', 2)), digestOf(set('a', 2), set('b', 1)));
  t.not(digestOf(set('ab', 'c')), digestOf(set('a', 'bc')));
  t.not(digestOf(set('a', 1), set('b', 1)), digestOf());
});

test('a snapshot contains no more history than historyBytes, and none after a compaction @slow', (t) => {
  const machine = new StateMachine({}, { history: { historyBytes: 2 ** 20 } });
  for (let index = 1; index <= 300; index += 1) {
    const commands = Array.from({ length: 100 }, () => set('key', 'v'.repeat(100)));
    apply(machine, index, { commands });
  }
  t.true(snapshotOf(machine).length <= 2 ** 20 + 500);

  const { revision } = machine;
  apply(machine, 301, { commands: [{ kind: 'compact', key: '', args: [revision] }] });

  t.true(snapshotOf(machine).length <= 500);
});

test('keys that are added or deleted between the pieces of a snapshot do not affect it', (t) => {
  const machine = new StateMachine();
  const keys = Array.from({ length: 100 }, (_, at) => `key${100 + at}`);
  apply(machine, 1, { commands: keys.map((key) => set(key, 'v'.repeat(10_000))) });
  const compact = { kind: 'compact', key: '', args: [machine.revision] } as const;
  apply(machine, 2, { commands: [compact] });
  const expected = snapshotOf(machine);

  const snapshot = machine.snapshot();
  const pieces: Uint8Array[] = [];
  for (let piece = snapshot.next(); piece; piece = snapshot.next()) {
    pieces.push(Uint8Array.from(piece));
    const before = keys.map((key) => set(`${pieces.length} ${key}`, 'before all others'));
    const gone = del(keys[20 * pieces.length] ?? '');
    apply(machine, 2 + pieces.length, { commands: [...before, gone] });
  }

  t.true(pieces.length > 4, `${pieces.length} pieces`);
  t.true(Buffer.concat(pieces).equals(expected));
});

test("a restored store has the snapshot's history, and reports its oldest readable revision @slow", (t) => {
  const machine = new StateMachine({}, { history: { historyBytes: 2 ** 20 } });
  const commands = Array.from({ length: 3000 }, (_, at) =>
    set(`key${at % 7}`, `${at}`.repeat(250)),
  );
  apply(machine, 1, { commands });
  const heir = restored(machine);

  const oldest = Number(changesAfter(heir, 2).missed);

  t.true(oldest > 1500 && oldest < 2500, `${oldest}`);
  t.is(changesAfter(heir, oldest - 1).missed, oldest);
  for (const revision of [oldest, oldest + 1, machine.revision - 1]) {
    t.deepEqual(changesAfter(heir, revision), changesAfter(machine, revision));
    const read = { kind: 'get', key: 'key3', args: [revision] } as const;
    t.deepEqual(ask(heir, 1, read), ask(machine, 1, read));
  }
});

soak('100,000 clients with one write each use less than 200 bytes of memory per client', (t) => {
  setFlagsFromString('--expose-gc');
  const gc: () => void = runInNewContext('gc');
  const used = (): number => {
    gc();
    return process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers;
  };
  const machine = new StateMachine();
  const registration = payloadOf([{ commands: [register] }]);
  const write = payloadOf([
    { clientId: 1, firstSerial: 1, commands: [set('key', new Uint8Array(1_000))] },
  ]);
  const before = used();

  for (let clientId = 1; clientId <= 100_000; clientId++) {
    machine.apply(registration, { index: 2 * clientId - 1, term: 1 });
    write.bytes.writeDoubleLE(clientId, batchField.clientId);
    machine.apply(write, { index: 2 * clientId, term: 1 });
  }

  t.true(used() - before < 200 * 100_000);
  t.is(machine.size, 1);
  t.is(machine.sessionCount, 10_000);
});

test('a truncated, overlong or wrong-version snapshot throws RAFT_STORAGE_CORRUPT and changes nothing @slow', (t) => {
  const snapshot = snapshotOf(populated());
  const machine = populated();
  const before = machine.digest();
  const versioned = Buffer.from(snapshot);
  versioned[versioned.indexOf('version') + 'version'.length] = 5;

  const bad = [versioned, Buffer.concat([snapshot, Buffer.alloc(1)])];
  for (let length = 0; length < snapshot.length; length++)
    bad.push(Buffer.from(snapshot.subarray(0, length)));
  for (const bytes of bad) {
    t.true(
      isRaftError(
        t.throws(() => restore(machine, bytes)),
        'RAFT_STORAGE_CORRUPT',
      ),
    );
  }

  t.is(machine.digest(), before);
});

test('a snapshot shares no memory with a state machine, so changing one never affects the other', (t) => {
  const machine = populated();
  const snapshot = snapshotOf(machine);
  const copy = new StateMachine();
  restore(copy, snapshot);
  const before = copy.digest();

  apply(machine, 9, { commands: [set('c', 'later')] });
  snapshot.fill(0);

  t.is(copy.digest(), before);
  t.is(copy.entries().get('c'), 'x');
});

test('a snapshot has the same bytes when it is produced in small pieces', (t) => {
  const machine = populated();
  for (let index = 4; index < 1_000; index++) {
    apply(machine, index, { commands: [set(`k${index % 700}`, 'v'.repeat(100))] });
  }

  const snapshot = machine.snapshot(Number.POSITIVE_INFINITY, {
    pieceBytes: 1_024,
    pieceLooksMax: 4_096,
  });
  const pieces = [];
  for (let piece = snapshot.next(); piece; piece = snapshot.next()) pieces.push(Buffer.from(piece));

  t.true(pieces.every(({ length }) => length < 2_048));
  t.true(Buffer.concat(pieces).equals(snapshotOf(machine)));
});
