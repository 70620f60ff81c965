/**
 * Chooses which settings to record in each node's identity file (`identity.json`, the metadata in
 * its data directory), and reconciles the settings across nodes when they are read back.
 *
 * - `limits` are the non-default limits of the last start. A CLI command uses them to open the
 *   cluster as the application did.
 * - `initialLimits` are the limits on client sessions that apply at the start of the log.
 * - `replayFormat` identifies the earlier release whose behaviour a replay of the log must
 *   reproduce.
 *
 * Nodes can disagree if one of them missed a start, so each reader picks a single value for all.
 */

import { checkOptions } from '../../base/options/options.ts';
import { storeBytesDefault } from '../../state-machine/capacity.ts';
import type { Identity, InitialLimits, StoredLimits } from '../../storage/descriptions.ts';
import { nodesOfMainCluster } from '../../storage/directory/identity.ts';
import { replayedFormat, settingsFormat } from '../../storage/format.ts';
import { unconstrainedStoreBytes } from '../memory-limit.ts';
import { clusterOptions, type ResolvedOptions } from '../options.ts';

const names: readonly (keyof ResolvedOptions & string)[] = [
  'entryBytesMax',
  'valueBytesMax',
  'storeBytesMax',
  'outstandingMax',
  'sessionsMax',
  'sessionTtlMs',
  'corruptionCheckMs',
];

/** Returns the limits that differ from the defaults, or `undefined` if none does. */
export function limitsToRecord(options: ResolvedOptions): StoredLimits | undefined {
  const standard: Partial<Record<string, unknown>> = { ...checkOptions(clusterOptions, {}) };
  // Keys and values never exceed the default. Ignore this process's memory limit, because the next
  // process may have more memory.
  const storeBytesMax = Math.min(unconstrainedStoreBytes(options), storeBytesDefault);
  const own = { ...options, storeBytesMax };
  const changed = names.filter((name) => own[name] !== standard[name]);
  if (changed.length === 0) return undefined;
  return Object.fromEntries(changed.map((name) => [name, own[name] as number]));
}

/** Returns the limits with which a CLI command should open these nodes. */
export function recordedLimits(nodes: readonly { readonly identity: Identity }[]): StoredLimits {
  const records = nodesOfMainCluster(nodes).map(({ identity }) => identity.limits ?? {});
  const limits = Object.entries(mostCommon(records) ?? {});
  // Drop unknown names, because a later release may record more limits.
  return Object.fromEntries(limits.filter(([name]) => names.some((known) => known === name)));
}

/**
 * Picks the initial limits for all nodes. Upgraded nodes take precedence, because they already have
 * the agreed value.
 */
export function initialLimitsOf(identities: readonly Identity[]): InitialLimits | undefined {
  const among = (some: readonly Identity[]): InitialLimits | undefined =>
    mostCommon(some.flatMap(({ initialLimits }) => initialLimits ?? []));
  return among(identities.filter(({ format }) => format >= settingsFormat)) ?? among(identities);
}

/**
 * Picks the replay format for all nodes. Upgraded nodes take precedence, because they already have
 * the agreed value. Otherwise the newest format wins, because a node may have missed the start of
 * that release.
 */
export function replayFormatOf(identities: readonly Identity[]): number | undefined {
  const newest = (some: readonly Identity[]): number =>
    Math.max(0, ...some.map(({ replayFormat = 0 }) => replayFormat));
  const upgraded = identities.filter(({ format }) => format >= replayedFormat);
  return newest(upgraded) || newest(identities) || undefined;
}

/**
 * Returns the most frequent record. A node that missed the last start has the limits of an earlier
 * one.
 */
function mostCommon<T>(records: readonly T[]): T | undefined {
  const count = (record: T): number =>
    records.filter((other) => JSON.stringify(other) === JSON.stringify(record)).length;
  return records.toSorted((a, b) => count(b) - count(a))[0];
}
