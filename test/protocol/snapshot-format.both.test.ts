/**
 * Tests incremental snapshots of the state machine, which are produced one piece at a time while
 * further entries are applied. `digest()` computes a hash of the state.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import * as fc from 'fast-check';
import type { Machine } from '../../src/protocol/custom-machine.ts';
import { bytesOf } from '../../src/protocol/snapshot-format.ts';
import type { Value } from '../../src/protocol/value.ts';
import { MachineHost } from '../../src/state-machine/machine-host.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import { trials } from '../support/seeds.ts';
import { apply, type Batch, del, register, set } from './batches.ts';
import { restore, snapshotOf } from './snapshots.ts';

const limits = { sessionsMax: 4, serialWindowMax: 16 };

function storeWith(machine: Machine, options: object = limits): StateMachine {
  const machines = new Map([['rows', new MachineHost(machine)]]);
  return new StateMachine(options, { machines });
}

/** A state machine with an immutable list of rows, so a snapshot's data is never modified. */
class Rows implements Machine {
  rows: readonly string[] = [];
  /** The number of snapshots in progress. */
  open = 0;

  apply(command: Value): Value {
    this.rows = [...this.rows.slice(-20), String(command)];
    return this.rows.length;
  }

  query(): Value {
    return null;
  }

  *snapshot(): Generator<Uint8Array> {
    const { rows } = this;
    const piece = Buffer.alloc(64);
    this.open += 1;
    try {
      for (const row of rows) yield piece.subarray(0, piece.write(`${row}\n`));
    } finally {
      this.open -= 1;
    }
  }

  restore(snapshot: Uint8Array): void {
    this.rows = Buffer.from(snapshot).toString().split('\n').slice(0, -1);
  }
}

interface Step {
  readonly clientId: number;
  readonly key: number;
  readonly length: number;
  readonly kind: 'set' | 'delete' | 'command' | 'register' | 'repeat';
  readonly takesPiece: boolean;
}

const steps = fc.array(
  fc.record<Step>({
    clientId: fc.nat({ max: 5 }),
    key: fc.nat({ max: 30 }),
    length: fc.constantFrom(0, 10, 100, 5_000, 100_000),
    kind: fc.constantFrom('set', 'set', 'command', 'delete', 'register', 'repeat'),
    takesPiece: fc.boolean(),
  }),
  { maxLength: 60, size: 'max' },
);

/** Builds batches for a few clients, with the serial numbers that real clients would use. */
class Writer {
  readonly #serials = new Map<number, number>();

  batch({ clientId, key, length, kind }: Step): Batch {
    if (kind === 'register') return { commands: [register] };
    const commands = [
      kind === 'delete'
        ? del(`key${key}`)
        : kind === 'command'
          ? { kind, key: 'rows', value: `${key}:${length}` }
          : set(`key${key}`, 'v'.repeat(length)),
    ];
    if (clientId === 0) return { commands };
    const newest = this.#serials.get(clientId) ?? 0;
    const firstSerial = kind === 'repeat' && newest > 0 ? newest : newest + 1;
    this.#serials.set(clientId, firstSerial);
    return { clientId, firstSerial, commands };
  }
}

function isSnapshotOfItsMoment(before: Step[], after: Step[]): void {
  const machine = storeWith(new Rows());
  const writer = new Writer();
  let index = 0;
  const make = (step: Step): void => {
    index += 1;
    apply(machine, index, writer.batch(step));
  };
  for (const step of before) make(step);
  const expected = Buffer.from(snapshotOf(machine));

  const snapshot = machine.snapshot();
  const pieces: Buffer[] = [];
  for (const step of after) {
    make(step);
    const piece = step.takesPiece ? snapshot.next() : undefined;
    if (piece) pieces.push(Buffer.from(piece));
  }
  for (let piece = snapshot.next(); piece; piece = snapshot.next()) pieces.push(Buffer.from(piece));

  assert(Buffer.concat(pieces).equals(expected));
  const copy = storeWith(new Rows());
  const reader = copy.restore();
  for (const piece of pieces) reader.write(piece);
  reader.finish();
  assert.deepEqual(Buffer.from(snapshotOf(copy)), expected);
}

test('a snapshot captures the state at its start, even if entries are applied between its pieces @slow', async (t) => {
  const property = fc.property(steps, steps, isSnapshotOfItsMoment);

  await t.notThrowsAsync(fc.assert(property, { numRuns: trials(20, 1_000) }));
});

test('calling digest() while a snapshot is in progress does not change the snapshot @slow', (t) => {
  class Talkative extends Rows {
    override apply(command: Value): Value {
      super.apply(command);
      return String(command).padEnd(4000);
    }
  }
  const clients = 200;
  const machine = storeWith(new Talkative(), { sessionsMax: clients, serialWindowMax: 16 });
  let index = 0;
  const make = (batch: Batch): void => {
    index += 1;
    apply(machine, index, batch);
  };
  const writeAll = (serial: number): void => {
    for (let clientId = 1; clientId <= clients; clientId += 1) {
      const commands = [{ kind: 'command', key: 'rows', value: `${serial}` } as const];
      make({ clientId, firstSerial: serial, commands });
    }
  };
  for (let i = 0; i < clients; i += 1) make({ commands: [register] });
  writeAll(1);
  const expected = Buffer.from(snapshotOf(machine));

  const snapshot = machine.snapshot();
  const pieces: Buffer[] = [];
  for (let serial = 2; serial < 5; serial += 1) {
    pieces.push(Buffer.from(snapshot.next() ?? []));
    if (serial === 3) writeAll(serial);
    machine.digest();
    if (serial !== 3) writeAll(serial);
  }
  for (let piece = snapshot.next(); piece; piece = snapshot.next()) pieces.push(Buffer.from(piece));

  t.true(pieces.length > 3, 'the sessions are in more than one piece');
  t.true(Buffer.concat(pieces).equals(expected));
});

test('several concurrent snapshots each capture the state at the time they were started', (t) => {
  const machine = new StateMachine(limits);
  apply(machine, 1, { commands: [set('a', 'x')] });
  const first = machine.snapshot();
  const expected = snapshotOf(machine);
  apply(machine, 2, { commands: [set('a', 'y')] });
  const second = machine.snapshot();
  apply(machine, 3, { commands: [del('a')] });

  t.deepEqual(bytesOf(first), expected);

  const copy = new StateMachine(limits);
  restore(copy, bytesOf(second));
  t.deepEqual(copy.entries(), new Map([['a', 'y']]));
});

test('a snapshot can be restored from pieces of any length, and takes effect only at finish() @slow', (t) => {
  const machine = new StateMachine(limits);
  apply(machine, 1, { commands: [register, register] });
  for (let key = 0; key < 20; key += 1) {
    const commands = [set(`key${key}`, 'v'.repeat(key))];
    apply(machine, key + 2, { clientId: 1, firstSerial: key + 1, commands });
  }
  const snapshot = snapshotOf(machine);

  for (let length = 1; length < 70; length += 1) {
    const copy = new StateMachine(limits);
    const reader = copy.restore();
    const piece = new Uint8Array(length);
    for (let at = 0; at < snapshot.length; at += length) {
      // Reuse one buffer for all pieces, as a mailbox does.
      const part = snapshot.subarray(at, at + length);
      piece.set(part);
      reader.write(piece.subarray(0, part.length));
      piece.fill(0xff);
    }
    t.is(copy.size, 0, 'nothing counts before the end');
    reader.finish();
    assert.deepEqual(snapshotOf(copy), snapshot);
  }
});

test("closing an unfinished snapshot also closes the custom state machine's snapshot iterator", (t) => {
  const rows = new Rows();
  const machine = storeWith(rows);
  apply(machine, 1, { commands: [{ kind: 'command', key: 'rows', value: 'a' }] });

  const snapshot = machine.snapshot();
  t.is(rows.open, 1, 'its first piece is taken at once');
  snapshot.next();
  snapshot.close();
  snapshot.close();

  t.is(rows.open, 0);
  t.is(snapshot.next(), undefined);
});

test('a snapshot fails with RAFT_MACHINE_FAILED if a custom state machine yields a string or throws', (t) => {
  class Bad extends Rows {
    override *snapshot(): Generator<Uint8Array> {
      yield Buffer.from('good');
      if (this.rows.length > 0) throw new Error('out of paper');
      yield 'text' as unknown as Uint8Array;
    }
  }
  const bad = new Bad();

  const code = 'RAFT_MACHINE_FAILED';
  t.throws(() => snapshotOf(storeWith(bad)), { code, message: /snapshot.*a string/ });
  bad.rows = ['a'];
  t.throws(() => snapshotOf(storeWith(bad)), { code, message: /snapshot.*out of paper/ });
});
