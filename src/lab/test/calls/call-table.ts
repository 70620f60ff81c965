/**
 * Lets `simulate` inspect any intercepted store call generically: whether it writes, and which of
 * its arguments are keys, values or options.
 *
 * The table extends the API's `methodTable` with the methods of the objects that a store returns:
 * atomic writes, transactions, locks and state machine clients.
 */

import { type MethodRow, methodTable, type Role } from '../../../api/method-table.ts';
import type { BalsaAtomic, Transaction } from '../../../api/store.ts';
import type { MachineClient } from '../../../client/client.ts';

type Name = keyof BalsaAtomic | keyof Transaction | keyof MachineClient | 'release' | 'readIndex';

const request = { effect: 'request', on: 'store', returns: 'promise' } as const;

/**
 * A row for each method: its effect, what it acts on, what it returns, and the role of each
 * argument. A step of a transaction or an atomic write uses the row of the store method with the
 * same name.
 */
const callTable: Readonly<Record<Name, MethodRow> & Record<string, MethodRow>> = {
  ...methodTable,
  check: { effect: 'none', on: 'keys', returns: 'value', args: ['other'] },
  move: { effect: 'write', on: 'keys', returns: 'value', args: ['range', 'key'] },
  commit: { effect: 'write', on: 'keys', returns: 'promise', args: ['options'] },
  release: { ...request, on: 'leases', args: ['other'] },
  readIndex: { ...request, args: ['options'] },
  // The recorded arguments of these two calls start with the name of the state machine, which is
  // empty for the one in the `stateMachine` option.
  submit: { ...request, args: ['other', 'other', 'options'] },
  query: { ...request, args: ['other', 'other', 'options'] },
};

/** The methods that call a custom state machine, on a store or on the result of `machine()`. */
export const machineCalls: readonly string[] = ['submit', 'query'];

/** The methods whose first argument is the name of a lock or a state machine. */
export const namedCalls: readonly string[] = ['lock', 'release', ...machineCalls];

/** A method with its arguments. */
interface Invocation {
  readonly method: string;
  readonly args: readonly unknown[];
}

export function rowOf(method: string): MethodRow {
  return callTable[method] as MethodRow;
}

/** Returns the index of the argument with this role, or -1 if the method has none. */
export function positionOf(method: string, role: Role): number {
  return rowOf(method).args.indexOf(role);
}

/** Whether the call goes to the state machine in the `stateMachine` option, which has no name. */
export function isOfUnnamedMachine({ method, args }: Invocation): boolean {
  return machineCalls.includes(method) && args[0] === '';
}

export function argumentOf({ method, args }: Invocation, role: Role): unknown {
  return args[positionOf(method, role)];
}

/**
 * Returns the items of an array, `Map` or `Set`. Returns `undefined` for anything else, because an
 * iterator can be read only once.
 */
export function itemsOf(list: unknown): unknown[] | undefined {
  const isCollection = Array.isArray(list) || list instanceof Map || list instanceof Set;
  return isCollection ? [...list] : undefined;
}

/**
 * Returns the keys and ranges that a call names. An `undefined` item represents the unknown keys of
 * an iterator.
 */
export function keysOf({ method, args }: Invocation): unknown[] {
  return rowOf(method).args.flatMap((role, at) => {
    if (role === 'key' || role === 'range' || role === 'target') return [args[at]];
    if (role === 'keys') return itemsOf(args[at]) ?? [undefined];
    return role === 'pairs'
      ? (itemsOf(args[at])?.map((pair) => Object(pair)[0]) ?? [undefined])
      : [];
  });
}

/** Returns the values that a call writes, except those passed in an iterator. */
export function valuesOf(call: Invocation): unknown[] {
  const pairs = itemsOf(argumentOf(call, 'pairs')) ?? [];
  const values = [argumentOf(call, 'value'), ...pairs.map((pair) => Object(pair)[1])];
  return values.filter((value) => value !== undefined);
}
