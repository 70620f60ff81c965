/**
 * Tracks the outcome of each write that the load generator makes, and afterwards verifies that the
 * store lost no acknowledged write and applied no rejected one.
 *
 * Every value starts with a *stamp*, the load's id and a serial number, so a value read back at the
 * end identifies the write that produced it. Each key must hold its acknowledged write with the
 * highest Raft log index. A write with an unknown outcome is also acceptable, because it may have
 * been applied later.
 */
import type { BasicStore } from '../../api/store.ts';

/**
 * The size of the stamp at the start of each value: a 32-bit load id and a 32-bit serial number.
 */
export const stampBytes = 8;

/**
 * The write outcomes of one load. The typed arrays are indexed by key number. A record can be sent
 * between threads.
 */
export interface WriteRecord {
  readonly loadId: number;
  readonly keyPrefix: string;
  /** The highest log index of an acknowledged write, or 0 if there is none. */
  readonly indexes: Float64Array;
  /** The lowest and highest serial numbers that were acknowledged at that index. */
  readonly firstSerials: Uint32Array;
  readonly lastSerials: Uint32Array;
  /** The total number of acknowledged writes. */
  acknowledged: number;
  /** The writes with an unknown outcome, as a flat list of key number and serial number pairs. */
  readonly unknown: number[];
  /** The rejected writes, which must never become visible, in the same format. */
  readonly rejected: number[];
}

export interface Verification {
  /** The number of acknowledged writes in all records. */
  readonly acknowledged: number;
  /** The number of keys whose last acknowledged write is missing. */
  readonly lost: number;
  /** The number of rejected writes. `ghosts` counts the keys that nevertheless hold one. */
  readonly rejected: number;
  readonly ghosts: number;
  /** The number of writes with an unknown outcome. `unknownDone` counts the keys that hold one. */
  readonly unknown: number;
  readonly unknownDone: number;
  /** Up to ten of the keys counted in `lost` or `ghosts`. */
  readonly samples: readonly string[];
}

export function emptyWriteRecord(loadId: number, keyPrefix: string, keys: number): WriteRecord {
  return {
    loadId,
    keyPrefix,
    indexes: new Float64Array(keys),
    firstSerials: new Uint32Array(keys),
    lastSerials: new Uint32Array(keys),
    acknowledged: 0,
    unknown: [],
    rejected: [],
  };
}

/** Records an acknowledged write. One log entry may contain several writes to the same key. */
export function acknowledge(
  writeRecord: WriteRecord,
  key: number,
  serial: number,
  index: number,
): void {
  const { indexes, firstSerials, lastSerials } = writeRecord;
  const known = indexes[key] ?? 0;
  writeRecord.acknowledged += 1;
  if (index < known) return;
  if (index > known || serial < (firstSerials[key] ?? 0)) firstSerials[key] = serial;
  if (index > known || serial > (lastSerials[key] ?? 0)) lastSerials[key] = serial;
  indexes[key] = index;
}

/** A request for this many keys fits within the smallest allowed `entryBytesMax`. */
const keysPerRead = 128;
const samplesMax = 10;
const timeoutMs = 30_000;

/**
 * Reads back every key and compares it with the records of all loads that wrote it. The loads must
 * have finished and must share one `keyPrefix`. Rejects if `getMany` does.
 */
export async function verifyLoad(
  store: Pick<BasicStore, 'getMany'>,
  writeRecords: readonly WriteRecord[],
  signal?: AbortSignal,
): Promise<Verification> {
  const options = { timeoutMs, ...(signal ? { signal } : {}) };
  const unknown = writesOf(writeRecords, 'unknown');
  const rejected = writesOf(writeRecords, 'rejected');
  const counts = { lost: 0, ghosts: 0, unknownDone: 0 };
  const samples: string[] = [];
  const keyPrefix = writeRecords[0]?.keyPrefix ?? '';
  const keys = Math.max(0, ...writeRecords.map(({ indexes }) => indexes.length));
  for (let first = 0; first < keys; first += keysPerRead) {
    const count = Math.min(keysPerRead, keys - first);
    const names = Array.from({ length: count }, (_, at) => `${keyPrefix}${first + at}`);
    const values = await store.getMany(names, options);
    for (const [at, name] of names.entries()) {
      const stamp = stampOf(values[at]);
      const found = `${first + at} ${stamp?.loadId} ${stamp?.serial}`;
      if (unknown.has(found)) counts.unknownDone += 1;
      const isGhost = rejected.has(found);
      if (unknown.has(found) || (!isGhost && isLatest(writeRecords, first + at, stamp))) continue;
      counts[isGhost ? 'ghosts' : 'lost'] += 1;
      if (samples.length < samplesMax) samples.push(name);
    }
  }
  const acknowledged = writeRecords.reduce((sum, writeRecord) => sum + writeRecord.acknowledged, 0);
  return { acknowledged, rejected: rejected.size, unknown: unknown.size, ...counts, samples };
}

export function writeStamp(value: Uint32Array, loadId: number, serial: number): void {
  value[0] = loadId;
  value[1] = serial;
}

type Stamp = ReturnType<typeof stampOf>;

/** Extracts the stamp from a value, or returns `undefined` if the value cannot contain one. */
function stampOf(value: unknown) {
  if (!(value instanceof Uint8Array) || value.length < stampBytes) return undefined;
  const [loadId = 0, serial = 0] = new Uint32Array(value.slice(0, stampBytes).buffer);
  return { loadId, serial };
}

/**
 * Whether a stamp belongs to an acknowledged write at the key's highest log index. Always true if
 * no write to the key was acknowledged.
 */
function isLatest(writeRecords: readonly WriteRecord[], key: number, stamp: Stamp): boolean {
  const index = Math.max(...writeRecords.map(({ indexes }) => indexes[key] ?? 0));
  if (index === 0) return true;
  if (stamp === undefined) return false;
  return writeRecords.some(
    ({ loadId, indexes, firstSerials, lastSerials }) =>
      loadId === stamp.loadId &&
      indexes[key] === index &&
      stamp.serial >= (firstSerials[key] ?? 0) &&
      stamp.serial <= (lastSerials[key] ?? 0),
  );
}

/** Returns the writes with this outcome as strings of key number, load id and serial number. */
function writesOf(
  writeRecords: readonly WriteRecord[],
  outcome: 'unknown' | 'rejected',
): Set<string> {
  const found = new Set<string>();
  for (const writeRecord of writeRecords) {
    const writes = writeRecord[outcome];
    for (let at = 0; at < writes.length; at += 2) {
      found.add(`${writes[at]} ${writeRecord.loadId} ${writes[at + 1]}`);
    }
  }
  return found;
}
