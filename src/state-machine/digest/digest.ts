/**
 * The 64-bit hash function behind the digests of the replicated state. A digest is a short string
 * that is equal on replicas whose state is equal, and is used to detect divergence.
 *
 * The hash is not cryptographic, and offers no protection against an adversary. Snapshots store
 * some of its values (`evicted-names.ts`), so the function must never change.
 */
import { viewOf } from '../../protocol/bytes.ts';

const seeds = [0x811c9dc5, 0x9e3779b9] as const;

export function digestBytes(bytes: Uint8Array): string {
  const digest = new Digest();
  digest.all(bytes);
  return digest.toString();
}

/**
 * An incremental hash made of two 32-bit hashes: word-wise FNV-1a with different seeds and
 * multipliers.
 */
export class Digest {
  a: number = seeds[0];
  b: number = seeds[1];

  reset(): void {
    this.a = seeds[0];
    this.b = seeds[1];
  }

  bytes(bytes: Buffer, view: DataView, start: number, end: number): void {
    const whole = start + ((end - start) & ~3);
    let at = start;
    // This does the same as `word`, but on local variables, which stay in registers.
    let a = this.a | 0;
    let b = this.b | 0;
    for (; at < whole; at += 4) {
      const word = view.getInt32(at, true);
      a = mixA(a, word);
      b = mixB(b, word);
    }
    this.a = a;
    this.b = b;
    for (; at < end; at += 1) this.word(bytes[at] ?? 0);
    this.word(end - start); // Hash the length, so 'ab' + 'c' differs from 'a' + 'bc'.
  }

  all(bytes: Uint8Array): void {
    const own = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.bytes(own, viewOf(own), 0, own.length);
  }

  text(text: string): void {
    this.all(Buffer.from(text));
  }

  /** Hashes an integer below 2^53. */
  number(value: number): void {
    this.word(value | 0);
    this.word(Math.floor(value / 2 ** 32));
  }

  /** Adds the digest of a part. The order in which parts are added does not affect the result. */
  add(part: Digest): void {
    this.a = (this.a + scramble(part.a)) | 0;
    this.b = (this.b + scramble(part.b)) | 0;
  }

  word(word: number): void {
    this.a = mixA(this.a, word);
    this.b = mixB(this.b, word);
  }

  toString(): string {
    return hex(scramble(this.a)) + hex(scramble(this.b));
  }
}

function mixA(hash: number, word: number): number {
  return scramble(Math.imul(hash ^ word, 0x01000193));
}

function mixB(hash: number, word: number): number {
  return scramble(Math.imul(hash ^ word, 0x85ebca6b) + 1);
}

/** The finalizer of MurmurHash3: every input bit affects every output bit. */
function scramble(hash: number): number {
  let h = hash;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}
