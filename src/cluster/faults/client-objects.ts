/** A fault accepts a client wherever it accepts the id of one. */

import { copyFields, fieldNames, isRecord } from '../../base/options/fields.js';
import { invalidOption } from '../../base/options/options.js';
import type { Client } from '../../client/client.js';

/** `T`, but a client object is accepted in place of its id. */
export type WithClients<T> = {
  [Key in keyof T]: Key extends ClientField ? OrClient<T[Key]> : T[Key];
};

/** Names and lists of them, where each name may be a client. */
export type OrClient<T> = T extends string
  ? string extends T
    ? T | Client
    : T
  : T extends readonly (infer Item)[]
    ? readonly OrClient<Item>[]
    : T extends object
      ? WithClients<T>
      : T;

type ClientField = (typeof fields)[number];

/** The options of faults that may name a client. */
const fields = [
  'between',
  'from',
  'to',
  'nodes',
  'groups',
  'minority',
  'links',
  'source',
  'destination',
] as const;

/** Nothing that is valid lies deeper than `between[0].source` or `groups[0][0]`. */
const depthMax = 3;

/** The name that the leases of an open client have; `undefined` for any other id. */
type OwnerOf = (id: string) => string | undefined;

/**
 * Replaces clients by their ids, and leaves mistakes to the checks that follow. Throws
 * `RAFT_INVALID_OPTION` for a client that is closed or of another cluster: its id may be that of
 * somebody else.
 */
export function withIds(given: unknown, ownerOf: OwnerOf, depth = 0): unknown {
  if (typeof given !== 'object' || given === null || depth > depthMax) return given;
  if (Array.isArray(given)) return given.map((item) => withIds(item, ownerOf, depth + 1));
  const { id, owner } = given as { readonly id?: unknown; readonly owner?: unknown };
  if (typeof id === 'string' && typeof owner === 'string') {
    if (ownerOf(id) === owner) return id;
    const found = `is ${id}, which is closed or belongs to another cluster`;
    throw invalidOption('client', found, 'an open client of this cluster');
  }
  const names = [...fields, 'bothWays', 'kinds', 'content'];
  if (!isRecord(given, names) || !names.some((name) => name in given)) return given;
  // Later steps spread an object with such fields, which would lose what it inherits.
  const copy = copyFields(given, [...names, ...fieldNames(given)]);
  for (const field of fields) {
    if (field in copy) copy[field] = withIds(copy[field], ownerOf, depth + 1);
  }
  return copy;
}
