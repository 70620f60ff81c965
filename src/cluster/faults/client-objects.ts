/**
 * Lets the fault injection methods, such as `partition` and `isolate`, accept a `Client` object
 * wherever they accept a client id. The types widen a fault's options accordingly, and `withIds`
 * replaces the objects with their ids at run time.
 */

import { copyFields, fieldNames, isRecord } from '../../base/options/fields.ts';
import { optionError } from '../../base/options/options.ts';
import type { Client } from '../../client/client.ts';

/**
 * The options of a network fault, as passed to `cluster.partition()` or `cluster.link()`. The
 * fields are those of `T`. Wherever `T` takes a client's id, you can also pass the `Client` object.
 */
export type WithClients<T> = {
  [Key in keyof T]: Key extends ClientField ? OrClient<T[Key]> : T[Key];
};

/**
 * The nodes or clients to inject a fault into, as passed to a method such as `cluster.isolate()`.
 * `T` is typically an id or a list of ids. You can also pass a `Client` object in place of its id.
 */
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

/** The fault options that may name a client. */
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

/**
 * The recursion limit. No valid name is nested deeper than `between[0].source` or `groups[0][0]`.
 */
const depthMax = 3;

/**
 * Returns the unique lease owner name of the open client with this id, or `undefined` if there is
 * none.
 */
type OwnerOf = (id: string) => string | undefined;

/**
 * Replaces client objects with their ids, and leaves other mistakes to later validation. Throws
 * `RAFT_INVALID_OPTION` for a client that is closed or belongs to another cluster, because its id
 * may now refer to a different client.
 */
export function withIds(given: unknown, ownerOf: OwnerOf, depth = 0): unknown {
  if (typeof given !== 'object' || given === null || depth > depthMax) return given;
  if (Array.isArray(given)) return given.map((item) => withIds(item, ownerOf, depth + 1));
  const { id, owner } = given as { readonly id?: unknown; readonly owner?: unknown };
  if (typeof id === 'string' && typeof owner === 'string') {
    if (ownerOf(id) === owner) return id;
    throw optionError(
      'client',
      `The client '${id}' is closed or belongs to another cluster. Pass an open client of this ` +
        'cluster.',
    );
  }
  const names = [...fields, 'bothWays', 'kinds', 'content'];
  if (!isRecord(given, names) || !names.some((name) => name in given)) return given;
  // Copy inherited properties too, because later steps spread this object and would lose them.
  const copy = copyFields(given, [...names, ...fieldNames(given)]);
  for (const field of fields) {
    if (field in copy) copy[field] = withIds(copy[field], ownerOf, depth + 1);
  }
  return copy;
}
