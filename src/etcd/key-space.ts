/**
 * Where the keys of a store are in etcd: behind its prefix.
 *
 * Keys that begin with the bytes ff ff ff are for balsa itself. No text in UTF-8 has these bytes.
 * Ranges end before them, so nobody sees them. Only the records of `once` can be asked for.
 */
import { isEmptySpan, keyText } from '../api/key-range.js';
import type { KeySpan } from '../api/operation.js';
import { invalidOption } from '../base/options/options.js';
import { bufferOf } from '../protocol/bytes.js';
import { isOnceKey, onceEnd } from '../protocol/once-keys.js';
import type { ResolvedEtcdOptions } from './options.js';

const own = Uint8Array.of(0xff, 0xff, 0xff);

/** A range as etcd wants it. */
export interface EtcdSpan {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The span from one key to another one, with both. */
export function spanFrom(first: Uint8Array, last: Uint8Array): EtcdSpan {
  return { key: first, rangeEnd: Buffer.concat([last, Uint8Array.of(0)]) };
}

/** Whether no other key than the first one can be in a span. */
function isOneKey({ key, rangeEnd }: EtcdSpan): boolean {
  if (rangeEnd.length === 0) return true;
  if (rangeEnd.length !== key.length + 1 || rangeEnd.at(-1) !== 0) return false;
  return Buffer.compare(key, rangeEnd.subarray(0, -1)) === 0;
}

/** A key as a text for a `Map`. In this encoding, texts have the order of their bytes. */
export function nameOf(key: Uint8Array): string {
  return bufferOf(key).toString('latin1');
}

function isOfOnce(key: Uint8Array): boolean {
  return isOnceKey({ bytes: bufferOf(key), start: 0, end: key.length });
}

export class KeySpace {
  readonly #prefix: Uint8Array;
  readonly #separateLocks: boolean;

  constructor({ prefix, separateLocks }: Pick<ResolvedEtcdOptions, 'prefix' | 'separateLocks'>) {
    this.#separateLocks = separateLocks;
    this.#prefix = Buffer.from(prefix);
  }

  /** The key in etcd. Throws `RAFT_INVALID_OPTION` for one of balsa's own. */
  inside(key: Uint8Array): Uint8Array {
    if (Buffer.compare(key.subarray(0, own.length), own) === 0 && !isOfOnce(key)) {
      throw invalidOption('key', 'begins with the bytes ff ff ff', 'another one; these are taken');
    }
    return this.#behindPrefix(key);
  }

  /** A key of balsa itself. */
  ownKey(name: string): Uint8Array {
    return this.#behindPrefix(Buffer.concat([own, Buffer.from(name)]));
  }

  /** A key that nobody writes: etcd refuses to watch an empty range. */
  get nothing(): EtcdSpan {
    return { key: this.ownKey('nothing'), rangeEnd: new Uint8Array(0) };
  }

  get hasPrefix(): boolean {
    return this.#prefix.length > 0;
  }

  /** All keys with the prefix, also those of balsa itself. */
  get whole(): EtcdSpan {
    const key = this.#prefix;
    const last = key.at(-1);
    if (last === undefined) return { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
    // No text in UTF-8 has the byte ff.
    return { key, rangeEnd: Buffer.concat([key.subarray(0, -1), Uint8Array.of(last + 1)]) };
  }

  span(span: KeySpan): EtcdSpan {
    if (isEmptySpan(span)) return this.nothing;
    const { start, end } = span;
    const last = isOfOnce(start) ? onceEnd : own;
    const isOpen = end === undefined || Buffer.compare(end, last) > 0;
    return { key: this.#behindPrefix(start), rangeEnd: this.#behindPrefix(isOpen ? last : end) };
  }

  /** What the keys of a lock are before their last slash. */
  lockStem(name: Uint8Array): Uint8Array {
    if (!this.#separateLocks) return this.#behindPrefix(name);
    return Buffer.concat([this.ownKey('locks/'), name]);
  }

  /** Where the keys of all locks are. */
  get lockSpan(): EtcdSpan {
    if (this.#separateLocks) return { key: this.ownKey('locks/'), rangeEnd: this.ownKey('locks0') };
    return this.span({ start: Uint8Array.of(0), end: undefined });
  }

  /** Whether lock keys have to be left out of a span. A call that names one key gets that key. */
  hidesLocksIn(span: EtcdSpan): boolean {
    return !this.#separateLocks && !isOneKey(span);
  }

  /** The text of a key that etcd has returned. */
  text(key: Uint8Array): string {
    return keyText(key.subarray(this.#prefix.length));
  }

  #behindPrefix(key: Uint8Array): Uint8Array {
    return this.#prefix.length === 0 ? key : Buffer.concat([this.#prefix, key]);
  }
}
