/**
 * Parses snapshots in data format 1, balsa's oldest on-disk format, so that they can be upgraded.
 * Such a snapshot holds either the key-value store or one custom state machine, plus the client
 * sessions. Numbers are little endian.
 *
 *     store     | header | record … | session … | staged |
 *     machine   | header | (session, results) … | staged | the state machine's bytes |
 *
 *     header    | magic u32 | version u32 | count u32 | count u32 | lastClientId f64 |
 *     record    | key bytes u32 | value bytes u32 | key, padded to 4 | value, padded to 4 |
 *     session   | clientId f64 | floor f64 | highest f64 | an outcome f64 for floor … highest |
 *     results   | bytes u32, all ones for none | value |   for floor … highest
 *     staged    | importId f64 | bytes f64 | the beginning of a snapshot that is being imported |
 *
 * For a store, the two counts in the header are the numbers of keys and sessions. For a custom
 * state machine, the first count is the number of sessions.
 */
import { corruptSnapshot, pieceBytes } from '../protocol/snapshot-format.ts';

/**
 * A snapshot's bytes, which can be iterated more than once. Each chunk is valid only until the next
 * one is read.
 */
export interface SnapshotSource {
  parts(): Iterable<Uint8Array>;
}

/**
 * A client session, which records the serial numbers of applied commands. All numbers below `floor`
 * count as applied.
 */
export interface Format1Session {
  floor: number;
  highest: number;
  readonly applied: Set<number>;
}

/** One parsed item of a snapshot. Its buffers are valid only until the next item is read. */
export type Format1Part =
  | { readonly kind: 'header'; readonly isStore: boolean; readonly lastClientId: number }
  | { readonly kind: 'record'; readonly key: Buffer; readonly value: Buffer }
  | { readonly kind: 'session'; readonly clientId: number; readonly session: Format1Session }
  | { readonly kind: 'staged'; readonly importId: number; readonly bytes: Buffer }
  | { readonly kind: 'machine'; readonly bytes: Buffer };

/** The latest version for each magic number. The version before it has no staged section. */
const versions: Readonly<Record<string, number>> = { blsa: 3, blsm: 2 };
const noResult = 0xffff_ffff;
const storedUndefined = Buffer.from([0x05, 0xd4, 0x00, 0x00]);

/**
 * Whether a snapshot is in format 1. Later snapshots begin with the length of a short header, which
 * can never equal one of the magic numbers.
 */
export function isFormat1Snapshot(source: SnapshotSource): boolean {
  const [first = new Uint8Array()] = source.parts();
  return Object.hasOwn(versions, Buffer.from(first.subarray(0, 4)).toString('latin1'));
}

/**
 * Whether a stored value is `undefined`, which format 1 allowed. Such a key reads as missing, so
 * the upgrade removes it.
 */
export function isUndefined(value: Buffer): boolean {
  return value.length === storedUndefined.length && value.equals(storedUndefined);
}

/**
 * Parses a whole snapshot, one item at a time. Throws `RAFT_STORAGE_CORRUPT` if it is malformed.
 */
export function* readFormat1Snapshot(source: SnapshotSource): Generator<Format1Part, void> {
  const input = new Input(source);
  const magic = input.take(4).toString('latin1');
  const version = input.u32();
  const newest = versions[magic];
  if (newest === undefined || (version !== newest && version !== newest - 1)) {
    throw corruptSnapshot('the header is not valid for data format 1');
  }
  const isStore = magic === 'blsa';
  const [first, second] = [input.u32(), input.u32()];
  yield { kind: 'header', isStore, lastClientId: input.f64() };
  for (let left = isStore ? first : 0; left > 0; left -= 1) yield readRecord(input);
  for (let left = isStore ? second : first; left > 0; left -= 1) {
    const clientId = input.f64();
    const session = readSession(input);
    if (!isStore) skipResults(input, session);
    yield { kind: 'session', clientId, session };
  }
  if (version === newest) {
    const importId = input.f64();
    yield { kind: 'staged', importId, bytes: input.take(input.f64()) };
  }
  for (let bytes = input.some(); bytes.length > 0; bytes = input.some()) {
    if (isStore) throw corruptSnapshot('unexpected bytes follow the end of the data');
    yield { kind: 'machine', bytes };
  }
}

function readRecord(input: Input): Format1Part {
  const [keyBytes, valueBytes] = [input.u32(), input.u32()];
  const valueStart = 4 * Math.ceil(keyBytes / 4);
  const bytes = input.take(valueStart + 4 * Math.ceil(valueBytes / 4));
  const value = bytes.subarray(valueStart, valueStart + valueBytes);
  return { kind: 'record', key: bytes.subarray(0, keyBytes), value };
}

function readSession(input: Input): Format1Session {
  const session = { floor: input.f64(), highest: input.f64(), applied: new Set<number>() };
  for (let serial = session.floor; serial <= session.highest; serial += 1) {
    if (input.f64() !== 0) session.applied.add(serial);
  }
  return session;
}

function skipResults(input: Input, { floor, highest }: Format1Session): void {
  for (let serial = floor; serial <= highest; serial += 1) {
    const byteLength = input.u32();
    if (byteLength !== noResult) input.take(byteLength);
  }
}

/** A sequential reader that handles fields spanning the boundaries between chunks. */
class Input {
  readonly #parts: Iterator<Uint8Array>;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(source: SnapshotSource) {
    this.#parts = source.parts()[Symbol.iterator]();
  }

  u32(): number {
    const at = this.#advance(4);
    return this.#bytes.readUInt32LE(at);
  }

  f64(): number {
    const at = this.#advance(8);
    return this.#bytes.readDoubleLE(at);
  }

  take(byteLength: number): Buffer {
    const at = this.#advance(byteLength);
    return this.#bytes.subarray(at, this.#at);
  }

  /**
   * Returns the next available bytes, at most `pieceBytes`. The result is empty at the end of the
   * input.
   */
  some(): Buffer {
    this.#fill(1);
    return this.take(Math.min(pieceBytes, this.#bytes.length - this.#at));
  }

  #advance(byteLength: number): number {
    if (!(byteLength >= 0 && this.#fill(byteLength))) throw corruptSnapshot('it is truncated');
    this.#at += byteLength;
    return this.#at - byteLength;
  }

  #fill(byteLength: number): boolean {
    let found = this.#bytes.length - this.#at;
    if (found >= byteLength) return true;
    const parts = [this.#bytes.subarray(this.#at)];
    while (found < byteLength) {
      const next = this.#parts.next();
      if (next.done) break;
      parts.push(Buffer.from(next.value));
      found += next.value.length;
    }
    this.#bytes = Buffer.concat(parts);
    this.#at = 0;
    return found >= byteLength;
  }
}
