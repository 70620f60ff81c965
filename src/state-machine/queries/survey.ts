/**
 * Builds the reports on a store's keys (_surveys_) for tools such as the dashboard: which prefixes
 * take the most space, and one page of a key listing.
 *
 * Both reports scan a limited number of keys per iteration of the node's loop, and copy no values.
 * The store changes between iterations, so a result does not reflect any single revision. Keys are
 * represented as strings with one character per byte (latin1).
 */

import { deadlineOf, firstDeadlineId } from '../../protocol/entry.ts';
import { onceStart } from '../../protocol/once-keys.ts';
import { afterPrefix } from '../../protocol/prefix.ts';
import { reservedPrefixes } from '../../protocol/reserved-keys.ts';
import { leaseOf, revisionOf, valueBytesOf, versionBytes } from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';
import type { StateMachine } from '../state-machine.ts';
import type { KeyCount } from '../usage/key-sample.ts';
import type { Work } from '../work.ts';
import { TopRows } from './top-rows.ts';

export interface PrefixSize extends KeyCount {
  readonly prefix: string;
}

export interface PrefixSurvey {
  /** The largest prefixes one level below the requested one. A level ends with `/` or `:`. */
  readonly rows: readonly PrefixSize[];
  readonly total: KeyCount;
  /** The keys directly under the requested prefix, with no further level. */
  readonly leaves: KeyCount;
}

export interface KeyFacts {
  readonly key: string;
  readonly valueBytes: number;
  readonly hasLease: boolean;
  readonly revision: number;
  /** The remaining TTL. Absent if the key has none. */
  readonly ttlMs?: number;
}

/** The number of keys to scan between pauses, which takes less than a millisecond. */
const keysPerTurn = 2_000;
const prefixesMax = 20;
const [slash, colon] = [0x2f, 0x3a];

/**
 * Totals the keys under `prefix` by their next level. Keys under the longer prefix `deeper` are
 * grouped by the level after that prefix instead, and only `/` ends that level.
 */
export function* surveyPrefixes(
  machine: StateMachine,
  query: { readonly prefix: string; readonly deeper: string },
): Work<PrefixSurvey> {
  const [prefix, deeper] = [bytesOf(query.prefix), bytesOf(query.deeper)];
  const largest = new TopRows<PrefixSize>(prefixesMax, (a, b) => b.bytes - a.bytes);
  const [total, leaves] = [noKeys(), noKeys()];
  let group = { prefix: '', ...noKeys() };
  yield* walk(machine, prefix, prefix, (key, version) => {
    const { records } = machine;
    const { memory } = records;
    const { bytes } = memory;
    const start = records.keyStart(key);
    const end = start + records.keyBytes(key);
    const isDeeper = deeper.length > prefix.length && begins(bytes, start, end, deeper);
    let at = start + (isDeeper ? deeper : prefix).length;
    while (at < end && bytes[at] !== slash && (isDeeper || bytes[at] !== colon)) at += 1;
    if (at < end && !isText(bytes, start, at + 1, group.prefix)) {
      if (group.keys > 0) largest.add(group);
      group = { prefix: bytes.toString('latin1', start, at + 1), keys: 0, bytes: 0 };
    }
    const size = versionBytes(valueBytesOf(memory, version), leaseOf(memory, version));
    add(at < end ? group : leaves, end - start + size);
    add(total, end - start + size);
    return true;
  });
  if (group.keys > 0) largest.add(group);
  return { rows: largest.rows, total, leaves };
}

/**
 * Lists up to `limit` keys under `prefix`, starting at `from`. balsa's records and the keys under
 * `deeper` are left out, unless `prefix` itself lies among them.
 */
export function* listKeys(
  machine: StateMachine,
  query: Readonly<Record<'prefix' | 'from' | 'deeper', string>> & { readonly limit: number },
  clockMs: number,
): Work<KeyFacts[]> {
  const prefix = bytesOf(query.prefix);
  const others = [query.deeper, ...Object.values(reservedPrefixes)].map(bytesOf);
  const hidden = [onceStart, ...others].filter(({ length }) => length > prefix.length);
  const rows: KeyFacts[] = [];
  let from: Buffer | undefined = query.from > query.prefix ? bytesOf(query.from) : prefix;
  const visit = (key: Address, version: Address): boolean => {
    const { records, time } = machine;
    const { memory } = records;
    const text = records.textOf(key);
    const skipped = hidden.find((one) => begins(text, 0, text.length, one));
    if (skipped !== undefined) {
      from = Buffer.from(afterPrefix(skipped) as Uint8Array);
      return false;
    }
    const lease = leaseOf(memory, version);
    const ttlMs = lease < firstDeadlineId ? Infinity : deadlineOf(lease) - time.at(clockMs);
    if (ttlMs <= 0) return true;
    rows.push({
      key: text.toString('latin1'),
      valueBytes: valueBytesOf(memory, version),
      revision: revisionOf(memory, version),
      hasLease: lease > 0 && lease < firstDeadlineId,
      ...(ttlMs < Infinity && { ttlMs: Math.ceil(ttlMs) }),
    });
    return rows.length < query.limit;
  };
  while (from !== undefined) {
    const first: Buffer = from;
    from = undefined;
    yield* walk(machine, prefix, first, visit);
  }
  return rows;
}

/** Visits the live keys under `prefix`, starting at `first`, until `visit` returns false. */
function* walk(
  machine: StateMachine,
  prefix: Buffer,
  first: Buffer,
  visit: (key: Address, version: Address) => boolean,
): Work {
  const last = afterPrefix(prefix);
  for (let from = first; ; yield) {
    if (machine.isBusy) continue;
    const { records } = machine;
    const { end } = records.all;
    const range = {
      ...records.from(from),
      end: last ? records.from(Buffer.from(last)).start : end,
    };
    for (let count = 0; ; count += 1) {
      const key = records.next(range);
      if (key === 0) return;
      if (count === keysPerTurn) {
        from = records.textOf(key);
        break;
      }
      const version = records.newest(key);
      if (version !== 0 && !visit(key, version)) return;
    }
  }
}

function begins(bytes: Buffer, start: number, end: number, prefix: Buffer): boolean {
  if (end - start < prefix.length) return false;
  for (let at = 0; at < prefix.length; at += 1) if (bytes[start + at] !== prefix[at]) return false;
  return true;
}

function isText(bytes: Buffer, start: number, end: number, text: string): boolean {
  if (end - start !== text.length) return false;
  for (let at = text.length - 1; at >= 0; at -= 1) {
    if (bytes[start + at] !== text.charCodeAt(at)) return false;
  }
  return true;
}

function add(count: KeyCount, bytes: number): void {
  count.keys += 1;
  count.bytes += bytes;
}

function noKeys(): KeyCount {
  return { keys: 0, bytes: 0 };
}

function bytesOf(latin1: string): Buffer {
  return Buffer.from(latin1, 'latin1');
}
