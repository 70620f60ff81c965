/**
 * Provides generators of arbitrary logs for property tests, made of the commands that clients send.
 */
import * as fc from 'fast-check';
import { type Batch, type Command, move, register } from '../protocol/batches.ts';
import type { StoreModel } from './model.ts';

/** An entry of a log. */
export interface Entry {
  readonly batches: readonly Batch[];
  readonly isNewTerm: boolean;
}

/** A placeholder for the revision that the key has when the command is applied. */
const itsRevision = -2;

/** Some keys are prefixes of others, and some contain bytes above 0x7f. */
export const keys: fc.Arbitrary<string> = fc.constantFrom('a', 'ab', 'b', 'c', 'é', '日本');
const key = keys;
const value = fc.constantFrom(1, 2, 'x', 'a longer text');
const ifRevision = fc.constantFrom(-1, -1, itsRevision, itsRevision, 0, 3);
const leaseId = fc.nat({ max: 4 });
const ttlMs = fc.integer({ min: 1, max: 60 });

function record<T extends Command>(
  fields: { [K in keyof T]: fc.Arbitrary<T[K]> },
): fc.Arbitrary<T> {
  return fc.record(fields, { noNullPrototype: true }) as fc.Arbitrary<T>;
}

/** The commands that an atomic batch may contain. */
const part = fc.oneof(
  record({
    kind: fc.constant('set' as const),
    key,
    value,
    args: fc.tuple(ifRevision, fc.constantFrom(0, 0, 1, 2), fc.constant(0)),
  }),
  record({
    kind: fc.constant('set' as const),
    key,
    value,
    args: fc.tuple(ifRevision, fc.constant(0), ttlMs),
  }),
  record({ kind: fc.constant('set' as const), key, value }),
  record({ kind: fc.constant('delete' as const), key, args: fc.tuple(ifRevision) }),
  record({ kind: fc.constant('increment' as const), key, value: fc.constantFrom(1, -3) }),
);
const check = record({ kind: fc.constant('check' as const), key, args: fc.tuple(ifRevision) });
const optional = fc.option(value, { nil: undefined });
const command: fc.Arbitrary<Command> = fc.oneof(
  { weight: 5, arbitrary: part },
  record({ kind: fc.constant('cas' as const), key, expected: optional, value: optional }),
  record({
    kind: fc.constant('deleteSpan' as const),
    key,
    end: fc.option(key, { nil: undefined }),
    args: fc.constant([]),
  }),
  record({
    kind: fc.constant('lease' as const),
    key: fc.constantFrom('', '', 'run 7 1'),
    args: fc.tuple(ttlMs),
  }),
  record({
    kind: fc.constant('renew' as const),
    key: fc.constantFrom('', 'run 7 1'),
    args: fc.tuple(leaseId),
  }),
  record({ kind: fc.constant('revoke' as const), key: fc.constant(''), args: fc.tuple(leaseId) }),
  record({
    kind: fc.constant('compact' as const),
    key: fc.constant(''),
    args: fc.tuple(fc.nat({ max: 12 })),
  }),
  record({ kind: fc.constantFrom('get' as const, 'command' as const), key, value: fc.constant(1) }),
  fc.constant(register),
);

/** A new key may be shorter, longer, one that exists, or above the limit of 3 bytes. */
const moving = fc
  .tuple(
    fc.constantFrom('a', 'b', 'é'),
    fc.constantFrom('c', 'é', 'a', '日'),
    fc.integer({ min: 1, max: 2 }),
  )
  .filter(([from, to]) => from !== to);

/** Each key is written at most once, as real clients ensure. */
const atomic = fc
  .tuple(
    fc.array(check, { maxLength: 2 }),
    fc.uniqueArray(part, { maxLength: 4, selector: (each) => each.key }),
    fc.option(moving, { freq: 2 }),
  )
  .map(([checks, parts, moves]): Command[] => {
    const begin: Command[] = [{ kind: 'atomic', key: '' }, ...checks];
    if (moves === null) return [...begin, ...parts];
    const [from, to, limit] = moves;
    const others = parts.filter(({ key }) => !key.startsWith(from) && !key.startsWith(to));
    return [...begin, ...others, move(from, to, limit, 3)];
  });

const batch: fc.Arbitrary<Batch> = fc.record(
  {
    clientId: fc.constantFrom(0, 0, 0, 0, 1, 1, 2, 2, 3, 5),
    firstSerial: fc.integer({ min: 1, max: 12 }),
    lowestSerial: fc.oneof(fc.constant(0), fc.nat({ max: 10 })),
    commands: fc.oneof(fc.array(command, { maxLength: 5 }), atomic),
    timeMs: fc.nat({ max: 300 }),
  },
  { noNullPrototype: true },
);

const sessionsFirst: Entry = { batches: [{ commands: [register, register] }], isNewTerm: true };

export const logs: fc.Arbitrary<Entry[]> = fc
  .array(
    fc.record(
      {
        batches: fc.array(batch, { minLength: 1, maxLength: 3 }),
        isNewTerm: fc.integer({ min: 0, max: 9 }).map((dice) => dice === 0),
      },
      { noNullPrototype: true },
    ),
    { maxLength: 30, size: 'max' },
  )
  .map((entries) => {
    // Time passes, but the leaders' clocks differ.
    const later = entries.map(({ batches, isNewTerm }, at) => ({
      isNewTerm,
      batches: batches.map((each) => ({ ...each, timeMs: 20 * at + (each.timeMs ?? 0) / 8 })),
    }));
    return [sessionsFirst, ...later];
  });

/** Replaces the revision placeholders with the revisions that a client would have read. */
export function asWritten(commands: readonly Command[], { present }: StoreModel): Command[] {
  return commands.map((command) => {
    if (!('args' in command) || command.args?.[0] !== itsRevision) return command;
    const [, ...args] = command.args;
    return { ...command, args: [present.get(command.key)?.revision ?? 0, ...args] };
  });
}
