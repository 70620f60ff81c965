/** The limits that a directory records: those of its last start, and those of its first entries. */

import { checkOptions } from '../../base/options/options.js';
import { storeBytesDefault } from '../../state-machine/capacity.js';
import type { Identity, InitialLimits, StoredLimits } from '../../storage/descriptions.js';
import { leadingNodes } from '../../storage/directory/identity.js';
import { replayedFormat, settingsFormat } from '../../storage/format.js';
import { unconstrainedStoreBytes } from '../memory-limit.js';
import { clusterOptions, type ResolvedOptions } from '../options.js';

const names: readonly (keyof ResolvedOptions & string)[] = [
  'entryBytesMax',
  'valueBytesMax',
  'storeBytesMax',
  'outstandingMax',
  'sessionsMax',
  'sessionTtlMs',
  'corruptionCheckMs',
];

/** Those that differ from the defaults; `undefined` if none does. */
export function limitsToRecord(options: ResolvedOptions): StoredLimits | undefined {
  const standard: Partial<Record<string, unknown>> = { ...checkOptions(clusterOptions, {}) };
  // Keys and values never have more than the default. The next process may have more memory.
  const storeBytesMax = Math.min(unconstrainedStoreBytes(options), storeBytesDefault);
  const own = { ...options, storeBytesMax };
  const changed = names.filter((name) => own[name] !== standard[name]);
  if (changed.length === 0) return undefined;
  return Object.fromEntries(changed.map((name) => [name, own[name] as number]));
}

/** The options with which a command opens these nodes. */
export function recordedLimits(nodes: readonly { readonly identity: Identity }[]): StoredLimits {
  const records = leadingNodes(nodes).map(({ identity }) => identity.limits ?? {});
  const limits = Object.entries(mostCommon(records) ?? {});
  // A later release may record more.
  return Object.fromEntries(limits.filter(([name]) => names.some((known) => known === name)));
}

/** One answer for all nodes. A node that was upgraded has it already. */
export function initialLimitsOf(identities: readonly Identity[]): InitialLimits | undefined {
  const among = (some: readonly Identity[]): InitialLimits | undefined =>
    mostCommon(some.flatMap(({ initialLimits }) => initialLimits ?? []));
  return among(identities.filter(({ format }) => format >= settingsFormat)) ?? among(identities);
}

/**
 * One answer for all nodes. A node that was upgraded has it already. Otherwise the newest release
 * counts, because a node may have missed its start.
 */
export function replayFormatOf(identities: readonly Identity[]): number | undefined {
  const newest = (some: readonly Identity[]): number =>
    Math.max(0, ...some.map(({ replayFormat = 0 }) => replayFormat));
  const upgraded = identities.filter(({ format }) => format >= replayedFormat);
  return newest(upgraded) || newest(identities) || undefined;
}

/** A node that has missed the last start has the limits of an earlier one. */
function mostCommon<T>(records: readonly T[]): T | undefined {
  const count = (record: T): number =>
    records.filter((other) => JSON.stringify(other) === JSON.stringify(record)).length;
  return records.toSorted((a, b) => count(b) - count(a))[0];
}
