/**
 * What a load was told about its writes, and whether the store has kept its word.
 *
 * Every value begins with the id of its load and a serial number, so a value that is read at the
 * end says which write it is. Of all acknowledged writes of a key the one with the highest log
 * index must be there, unless a write with an unknown outcome is; it may have come later.
 */
import type { Store } from '../../api/store.js';

/** Bytes at the start of a value that say which write it is. */
export const stampBytes = 8;

/** Of one load, by key number. Structured-cloneable. */
export interface WriteRecord {
  readonly loadId: number;
  readonly keyPrefix: string;
  /** The highest log index of an acknowledged write; 0 if there is none. */
  readonly indexes: Float64Array;
  /** The first and the last serial number that were acknowledged at that index. */
  readonly firstSerials: Uint32Array;
  readonly lastSerials: Uint32Array;
  /** Acknowledged writes of all keys. */
  acknowledged: number;
  /** Writes with an unknown outcome, key and serial number in turn. */
  readonly unknown: number[];
  /** Writes that were rejected, and must never be seen. */
  readonly rejected: number[];
}

export interface Verification {
  /** Acknowledged writes in all ledgers. */
  readonly acknowledged: number;
  /** Keys whose last acknowledged write is not there. */
  readonly lost: number;
  /** Writes that were rejected, and the keys where one is there all the same. */
  readonly rejected: number;
  readonly ghosts: number;
  /** Writes with an unknown outcome, and the keys where one is there. */
  readonly unknown: number;
  readonly unknownDone: number;
  /** Up to ten of the keys that are lost or ghosts. */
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

/** A write was acknowledged. One log entry may hold several writes of a key. */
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

/** A request for this many keys fits into the smallest `entryBytesMax`. */
const keysPerRead = 128;
const samplesMax = 10;
const timeoutMs = 30_000;

/**
 * Reads every key that was written and compares it with the ledgers of all loads that wrote it,
 * once these have ended. They have the same `keyPrefix`. Rejects as `getMany` does.
 */
export async function verifyLoad(
  store: Pick<Store, 'getMany'>,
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

/** Which write a value is of; `undefined` if it is of none. */
function stampOf(value: unknown) {
  if (!(value instanceof Uint8Array) || value.length < stampBytes) return undefined;
  const [loadId = 0, serial = 0] = new Uint32Array(value.slice(0, stampBytes).buffer);
  return { loadId, serial };
}

/** Whether this is an acknowledged write at the highest index that the key was written at. */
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

/** As text: key, load and serial number. */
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
