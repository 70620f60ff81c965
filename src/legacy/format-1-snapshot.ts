/**
 * Reads the snapshot of data format 1, which has either keys or one custom machine. Little
 * endian.
 *
 *     store     | header | record … | session … | staged |
 *     machine   | header | (session, results) … | staged | the bytes of the machine |
 *
 *     header    | magic u32 | version u32 | count u32 | count u32 | lastClientId f64 |
 *     record    | key bytes u32 | value bytes u32 | key, padded to 4 | value, padded to 4 |
 *     session   | clientId f64 | floor f64 | highest f64 | an outcome f64 for floor … highest |
 *     results   | bytes u32, all ones for none | value |   for floor … highest
 *     staged    | importId f64 | bytes f64 | the beginning of a snapshot that is being imported |
 *
 * A store counts its keys and its sessions, a machine its sessions.
 */
import { corruptSnapshot, pieceBytes } from '../protocol/snapshot-format.js';

/** Bytes that can be read several times. Each part is valid until the next one. */
export interface SnapshotSource {
  parts(): Iterable<Uint8Array>;
}

/** Which commands of a client were applied. All below `floor` count as applied. */
export interface Format1Session {
  floor: number;
  highest: number;
  readonly applied: Set<number>;
}

/** The bytes in a part are valid until the next part. */
export type Format1Part =
  | { readonly kind: 'header'; readonly isStore: boolean; readonly lastClientId: number }
  | { readonly kind: 'record'; readonly key: Buffer; readonly value: Buffer }
  | { readonly kind: 'session'; readonly clientId: number; readonly session: Format1Session }
  | { readonly kind: 'staged'; readonly importId: number; readonly bytes: Buffer }
  | { readonly kind: 'machine'; readonly bytes: Buffer };

/** The newest version for each magic. The one before it has no staged part. */
const versions: Readonly<Record<string, number>> = { blsa: 3, blsm: 2 };
const noResult = 0xffff_ffff;
const storedUndefined = Buffer.from([0x05, 0xd4, 0x00, 0x00]);

/** Later snapshots begin with the length of a short header, which is never one of these letters. */
export function isFormat1Snapshot(source: SnapshotSource): boolean {
  const [first = new Uint8Array()] = source.parts();
  return Object.hasOwn(versions, Buffer.from(first.subarray(0, 4)).toString('latin1'));
}

/** Format 1 could store `undefined`. Such a key reads as a missing one, and becomes one. */
export function isUndefined(value: Buffer): boolean {
  return value.length === storedUndefined.length && value.equals(storedUndefined);
}

/** Reads a whole snapshot. Throws `RAFT_STORAGE_CORRUPT` for what is none. */
export function* readFormat1Snapshot(source: SnapshotSource): Generator<Format1Part, void> {
  const input = new Input(source);
  const magic = input.take(4).toString('latin1');
  const version = input.u32();
  const newest = versions[magic];
  if (newest === undefined || (version !== newest && version !== newest - 1)) {
    throw corruptSnapshot('it does not begin as a state of data format 1');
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
    if (isStore) throw corruptSnapshot('bytes follow its end');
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

/** Reads across the borders of parts. */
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

  /** The next bytes, at most a piece; none at the end. */
  some(): Buffer {
    this.#fill(1);
    return this.take(Math.min(pieceBytes, this.#bytes.length - this.#at));
  }

  #advance(byteLength: number): number {
    if (!(byteLength >= 0 && this.#fill(byteLength))) throw corruptSnapshot('its end is missing');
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
