/**
 * Estimates how many keys and bytes each group of keys (such as a prefix) takes in the store, by
 * sampling a few thousand keys however large the store is. The estimates explain what fills a full
 * store (`occupants.ts`).
 *
 * Sampling starts with keys at roughly equal distances in the sorted index, each of which
 * represents the keys around it. It then bisects the gaps in which the group changes or the size
 * differs sharply, so it also finds a group of a few large values among many keys.
 */
import type { NumberedKeys } from '../keys/key-order.ts';
import type { Records } from '../keys/records.ts';
import { valueBytesOf, versionBytes } from '../keys/version.ts';
import type { Address } from '../memory/memory.ts';

/** The number of evenly spread samples. Up to as many again may be taken between them. */
const spreadKeys = 1_024;
/**
 * A gap is bisected first if the size difference between its ends could put the estimate off by
 * more than this fraction of the store.
 */
const trustedShare = 1 / 32;

export interface KeyCount {
  keys: number;
  /** The bytes that the keys count against `storeBytesMax`. */
  bytes: number;
}

/** The keys with ranks from `start` up to `end`, and a function that gives the group of each. */
export interface SampledRange {
  readonly keys: NumberedKeys;
  readonly start: number;
  readonly end: number;
  readonly groupOf: (key: Address) => string;
}

interface Probe {
  readonly at: number;
  readonly group: string;
  /** The key's size, or 0 if it is deleted. */
  readonly bytes: number;
}

/** Adds the estimates for a range to `groups`. They are exact for up to `spreadKeys` keys. */
export function sampleKeys(
  records: Records,
  range: SampledRange,
  groups: Map<string, KeyCount>,
): void {
  const probes = probesOf(records, range).sort((a, b) => a.at - b.at);
  for (const [index, { at, group, bytes }] of probes.entries()) {
    if (bytes === 0) continue;
    const keys = ((probes[index + 1]?.at ?? at + 1) - (probes[index - 1]?.at ?? at - 1)) / 2;
    const count = groups.getOrInsert(group, { keys: 0, bytes: 0 });
    count.keys += keys;
    count.bytes += keys * bytes;
  }
}

function probesOf(records: Records, { keys, start, end, groupOf }: SampledRange): Probe[] {
  const probes: Probe[] = [];
  const sample = (at: number): Probe => {
    const key = keys.keyAt(at);
    const probe = { at, group: groupOf(key), bytes: bytesOf(records, key) };
    probes.push(probe);
    return probe;
  };
  const gaps: (readonly [Probe, Probe])[] = [];
  const queueGap = (low: Probe, high: Probe): void => {
    const between = high.at - low.at - 1;
    if (between * Math.abs(high.bytes - low.bytes) > trustedShare * records.byteLength) {
      gaps.unshift([low, high]);
    } else if (between > 0 && low.group !== high.group) gaps.push([low, high]);
  };
  let last: Probe | undefined;
  for (const at of spread(start, end)) {
    const probe = sample(at);
    if (last) queueGap(last, probe);
    last = probe;
  }
  for (let left = spreadKeys; left > 0 && gaps.length > 0; left -= 1) {
    const [low, high] = gaps.shift() as [Probe, Probe];
    const middle = sample((low.at + high.at) >>> 1);
    queueGap(low, middle);
    queueGap(middle, high);
  }
  return probes;
}

/**
 * Returns increasing ranks, including the first and the last. They are jittered, because sizes may
 * repeat in a cycle.
 */
function spread(start: number, end: number): Iterable<number> {
  const count = Math.min(spreadKeys, end - start);
  const step = (end - start) / count;
  const inner = Array.from({ length: count }, (_, at) => {
    const offset = (Math.imul(at, at * 0x9e3779b1) >>> 8) / 2 ** 24;
    return start + Math.floor(step * (at + offset));
  });
  return count === 0 ? [] : new Set([start, ...inner, end - 1]);
}

function bytesOf(records: Records, key: Address): number {
  const version = records.newest(key);
  if (version === 0) return 0;
  const valueBytes = valueBytesOf(records.memory, version);
  return records.keyBytes(key) + versionBytes(valueBytes, records.leaseOf(version));
}
