/**
 * The envelope: the header of every frame that actors exchange through their shared-memory ring
 * buffers. It is 32 bytes long, little-endian and 8-byte aligned.
 *
 *     offset  size  field
 *      0      4     length of the frame, including the envelope
 *      4      2     source actor
 *      6      2     destination actor
 *      8      4     source incarnation (which run of the actor sent the frame)
 *     12      4     destination incarnation (which run may receive it)
 *     16      1     kind
 *     17      1     flags                 routed frames only
 *     18      2     send time             routed frames only
 *     20      4     correlation id
 *     24      4     CRC-32 of the body    routed frames only
 *     28      4     route generation      routed frames only
 *
 * A frame normally goes straight to its destination. On a link with an injected network fault, it
 * is instead "routed" through the supervisor or its router, which may delay, drop, duplicate or
 * corrupt it (`link.ts`). Every frame names its source and destination, although its link implies
 * them, so that a routed frame can be forwarded unchanged.
 */
import { crc32 } from '../../base/runtime/builtins.ts';
import { monotonicMs } from '../../base/time/thread-time.ts';
import type { ActorId } from '../space.ts';

export const envelopeBytes = 32;

/** The byte offsets of the fields. The ring buffer writes the length, at offset 0. */
const offset = {
  source: 4,
  destination: 6,
  sourceIncarnation: 8,
  destinationIncarnation: 12,
  kind: 16,
  flags: 17,
  sendTime: 18,
  correlationId: 20,
  checksum: 24,
  routeGeneration: 28,
} as const;

/**
 * Shifting a byte offset right by this many bits gives an index into `FrameMemory.words`. Envelopes
 * in a ring are accessed as words, which is faster than the methods of `Buffer`.
 */
export const wordShift = 2;

/** The offsets of the fields in words. */
const word = {
  /** The source is the low half, and the destination is the high half. */
  actors: offset.source >> wordShift,
  sourceIncarnation: offset.sourceIncarnation >> wordShift,
  destinationIncarnation: offset.destinationIncarnation >> wordShift,
  /** The kind is the low byte, followed by the flags and the send time. */
  kind: offset.kind >> wordShift,
  correlationId: offset.correlationId >> wordShift,
  checksum: offset.checksum >> wordShift,
  routeGeneration: offset.routeGeneration >> wordShift,
} as const;

/** Frames are padded to a multiple of this many bytes, so that bodies can hold doubles. */
export const frameAlignment = 8;

/**
 * The frame kinds reserved for `Messenger`. Behaviors can use kinds 0 to 239 for their own frames.
 * `response` carries the result of an `ask`, and `failure` carries its error.
 */
export const messageKinds = { tell: 240, ask: 241, response: 242, failure: 243 } as const;

/**
 * Marks the copy of a routed frame that settles it, meaning that its delivery or loss decrements
 * the link's in-flight count. Duplicates that the router creates do not have this flag.
 */
const flagSettles = 1;
/** Marks a frame that has a checksum. Every routed frame does, because a fault may corrupt it. */
const flagChecksum = 2;

/** The unit of a routed frame's 16-bit send time, which wraps around after about a second. */
const sentUnitMs = 1 / 64;

/** Two views of the shared memory that holds frames. The memory grows on demand. */
export interface FrameMemory {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  /** Grows the memory to at least `end` bytes, and refreshes the views to cover all of it. */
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

/** An object that is reused for the fields of one envelope after another. */
export type ReusedEnvelope = { -readonly [Name in keyof EnvelopeFields]: EnvelopeFields[Name] };

/**
 * Writes an envelope at byte offset `at`. The length is written later, when the frame is published.
 */
export function writeEnvelope(words: Int32Array, at: number, fields: EnvelopeFields): void {
  const first = at >> wordShift;
  words[first + word.actors] = fields.source | (fields.destination << 16);
  words[first + word.sourceIncarnation] = fields.sourceIncarnation;
  words[first + word.destinationIncarnation] = fields.destinationIncarnation;
  words[first + word.kind] = fields.kind; // Also clears the flags and the send time.
  words[first + word.correlationId] = fields.correlationId;
  words[first + word.checksum] = 0;
  words[first + word.routeGeneration] = 0;
}

/** Reads the envelope at byte offset `at` in a ring into `fields`. */
export function loadEnvelope(words: Int32Array, at: number, fields: ReusedEnvelope): void {
  const first = at >> wordShift;
  const actors = words[first + word.actors] ?? 0;
  fields.source = actors & 0xffff;
  fields.destination = actors >>> 16;
  fields.sourceIncarnation = words[first + word.sourceIncarnation] ?? 0;
  fields.destinationIncarnation = words[first + word.destinationIncarnation] ?? 0;
  fields.kind = (words[first + word.kind] ?? 0) & 0xff;
  fields.correlationId = words[first + word.correlationId] ?? 0;
}

/** Reads the envelope at the start of a frame that was copied out of its ring. */
export function readEnvelope(frame: Buffer): EnvelopeFields {
  return {
    source: frame.readUInt16LE(offset.source),
    destination: frame.readUInt16LE(offset.destination),
    sourceIncarnation: frame.readInt32LE(offset.sourceIncarnation),
    destinationIncarnation: frame.readInt32LE(offset.destinationIncarnation),
    kind: frame.readUInt8(offset.kind),
    correlationId: frame.readInt32LE(offset.correlationId),
  };
}

/**
 * Fills in the fields of a routed frame: the flags, the send time, the body's checksum, and the
 * link's current route generation.
 */
export function sealRouted(
  memory: FrameMemory,
  at: number,
  byteLength: number,
  generation: number,
): void {
  const { bytes, words } = memory;
  const sendTime = Math.ceil(monotonicMs() / sentUnitMs) & 0xffff; // The low 16 bits.
  bytes[at + offset.flags] = flagSettles | flagChecksum;
  bytes.writeUInt16LE(sendTime, at + offset.sendTime);
  words[(at >> wordShift) + word.checksum] = checksum(bytes, at, byteLength);
  words[(at >> wordShift) + word.routeGeneration] = generation;
}

/**
 * Reconstructs when a routed frame was sent from its 16-bit timestamp. For a frame that is more
 * than half a second old, the result is later than the true time, but it is never earlier.
 */
export function sentMsOf(frame: Buffer, nowMs: number): number {
  const difference = Math.floor(nowMs / sentUnitMs) - frame.readUInt16LE(offset.sendTime);
  // The two shifts keep the low 16 bits of the difference, as a signed number.
  const ageUnits = (difference << 16) >> 16;
  return nowMs - Math.max(0, ageUnits) * sentUnitMs;
}

/** Marks a routed frame as a duplicate, so that its arrival does not settle the original. */
export function markDuplicate(frame: Buffer): void {
  frame[offset.flags] = (frame[offset.flags] ?? 0) & ~flagSettles;
}

/** Whether the frame's body matches its checksum. A frame without a checksum always passes. */
export function isIntact(
  bytes: Buffer,
  words: Int32Array,
  at: number,
  byteLength: number,
): boolean {
  const flags = bytes[at + offset.flags] ?? 0;
  return (
    (flags & flagChecksum) === 0 ||
    words[(at >> wordShift) + word.checksum] === checksum(bytes, at, byteLength)
  );
}

export function settlesRoute(bytes: Buffer, at = 0): boolean {
  return ((bytes[at + offset.flags] ?? 0) & flagSettles) !== 0;
}

/** Returns the route generation in which a routed frame was sent. See `LinkMemory`. */
export function routeGeneration(frame: Buffer, at = 0): number {
  return frame.readInt32LE(at + offset.routeGeneration);
}

/** Returns the CRC-32 of the body as a signed number, which is how `words` holds it. */
function checksum(bytes: Buffer, at: number, byteLength: number): number {
  return crc32(bytes.subarray(at + envelopeBytes, at + byteLength)) | 0;
}
