/**
 * What stands before the body of every frame, 32 bytes, little endian, 8-aligned:
 *
 *     0        4      6       8          12          16     17      18     20     24    28
 *     | length | src. | dest. | src. inc. | dest. inc. | kind | flags | sent | corr. | crc | route |
 *
 * Source and destination are written on every frame, although a link implies them, so that a
 * routed frame can be forwarded by the supervisor as it is.
 */
import { crc32 } from '../../base/runtime/builtins.js';
import { monotonicMs } from '../../base/time/thread-time.js';
import type { ActorId } from '../space.js';

export const envelopeBytes = 32;

/** Frames are padded to this many bytes, so that bodies may hold doubles. */
export const frameAlignment = 8;

/** The routed copy of this frame that ends its detour (a duplicate made on the way has it not). */
const flagSettles = 1;
/** The frame carries a checksum: set on every routed frame, where it can be corrupted. */
const flagChecksum = 2;

/** A routed frame says when it was sent, in 16 bits that count this unit. They last a second. */
const sentUnitMs = 1 / 64;

/** What frames lie in. Both views cover the same memory, whose far end comes when it is needed. */
export interface FrameMemory {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  /** Makes the views cover the memory in use, which is enlarged until it reaches `end`. */
  reach(end?: number): void;
}

export interface EnvelopeFields {
  readonly source: ActorId;
  readonly destination: ActorId;
  readonly sourceIncarnation: number;
  readonly destinationIncarnation: number;
  readonly kind: number;
  readonly correlationId: number;
}

export function writeEnvelope(words: Int32Array, at: number, fields: EnvelopeFields): void {
  const word = at >> 2;
  words[word + 1] = fields.source | (fields.destination << 16);
  words[word + 2] = fields.sourceIncarnation;
  words[word + 3] = fields.destinationIncarnation;
  words[word + 4] = fields.kind;
  words[word + 5] = fields.correlationId;
  words[word + 6] = 0;
  words[word + 7] = 0;
}

/** Reads the envelope of a copied frame, which it begins with. */
export function readEnvelope(frame: Buffer): EnvelopeFields {
  return {
    source: frame.readUInt16LE(4),
    destination: frame.readUInt16LE(6),
    sourceIncarnation: frame.readInt32LE(8),
    destinationIncarnation: frame.readInt32LE(12),
    kind: frame.readUInt8(16),
    correlationId: frame.readInt32LE(20),
  };
}

/** Marks a frame as routed on the given generation of its link's detour, and seals its body. */
export function sealRouted(
  memory: FrameMemory,
  at: number,
  byteLength: number,
  generation: number,
): void {
  const word = at >> 2;
  const sent = Math.ceil(monotonicMs() / sentUnitMs) << 16;
  memory.words[word + 4] =
    sent | ((memory.words[word + 4] ?? 0) & 0xff) | ((flagSettles | flagChecksum) << 8);
  memory.words[word + 6] = checksum(memory.bytes, at, byteLength);
  memory.words[word + 7] = generation;
}

/** When a routed frame was sent. After half a second the answer is too late, but never too early. */
export function sentMsOf(frame: Buffer, nowMs: number): number {
  const ageUnits = ((Math.floor(nowMs / sentUnitMs) - frame.readUInt16LE(18)) << 16) >> 16;
  return nowMs - Math.max(0, ageUnits) * sentUnitMs;
}

/** A copy made on the way does not count as the frame's arrival. */
export function markDuplicate(frame: Buffer): void {
  frame[17] = (frame[17] ?? 0) & ~flagSettles;
}

export function isIntact(
  bytes: Buffer,
  words: Int32Array,
  at: number,
  byteLength: number,
): boolean {
  const flags = bytes[at + 17] ?? 0;
  return (flags & flagChecksum) === 0 || words[(at >> 2) + 6] === checksum(bytes, at, byteLength);
}

export function settlesRoute(bytes: Buffer, at = 0): boolean {
  return ((bytes[at + 17] ?? 0) & flagSettles) !== 0;
}

/** The generation of the detour on which a routed frame was sent; see `LinkMemory`. */
export function routeGeneration(frame: Buffer, at = 0): number {
  return frame.readInt32LE(at + 28);
}

function checksum(bytes: Buffer, at: number, byteLength: number): number {
  return crc32(bytes.subarray(at + envelopeBytes, at + byteLength)) | 0;
}
