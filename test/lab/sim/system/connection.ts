/**
 * Provides a connection between two simulated processes. Bytes arrive in order, but with a delay
 * and in chunks of any size.
 */
import { EventEmitter } from 'node:events';
import type { Connection, OnReadOptions } from '../../../../src/base/system/system.ts';

/** What one end of a connection needs from the process that owns it. */
export interface EndOwner {
  readonly isAlive: boolean;
  /** Runs a callback after a delay, unless the process has died. A freeze postpones it. */
  later(run: () => void): void;
  /** Returns how many of the available bytes one read receives. */
  pieceOf(byteLength: number): number;
  forget(end: Disposable): void;
}

/** Bytes that the kernel holds for a reader, before the writer has to wait. */
const windowBytes = 2 ** 18;

export class SimulatedConnection extends EventEmitter implements Connection, Disposable {
  destroyed = false;
  readonly #owner: EndOwner;
  readonly #reading: OnReadOptions | undefined;
  #other: SimulatedConnection = this;
  /** The received data that this end has not read yet. */
  readonly #inbox: Buffer[] = [];
  #inboxBytes = 0;
  /** Writes from this end that did not fit in the kernel's buffer. */
  #unsent: { readonly bytes: Buffer; readonly onWritten: (() => void) | undefined }[] = [];
  /** `undefined` until the stream is first read or paused. */
  #isFlowing: boolean | undefined;
  #isReadDue = false;

  constructor(owner: EndOwner, reading?: OnReadOptions) {
    super();
    this.#owner = owner;
    this.#reading = reading;
    if (reading !== undefined) this.#isFlowing = true;
    this.on('newListener', (event) => event === 'data' && (this.#isFlowing ?? this.resume()));
  }

  static join(one: SimulatedConnection, other: SimulatedConnection): void {
    one.#other = other;
    other.#other = one;
  }

  get writableLength(): number {
    return this.#unsent.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  write(bytes: Uint8Array, onWritten?: () => void): boolean {
    if (this.destroyed) return false;
    this.#unsent.push({ bytes: Buffer.from(bytes), onWritten });
    this.#send();
    return this.#unsent.length === 0;
  }

  pause(): this {
    this.#isFlowing = false;
    return this;
  }

  resume(): this {
    this.#isFlowing = true;
    this.#readLater();
    return this;
  }

  /** Closes this end. The other end can still read what the kernel has buffered. */
  destroy(): this {
    if (this.destroyed) return this;
    this.destroyed = true;
    this.#unsent = [];
    this.#owner.forget(this);
    this.#owner.later(() => this.emit('close'));
    this.#other.#readLater();
    return this;
  }

  [Symbol.dispose](): void {
    this.destroy();
  }

  #send(): void {
    const other = this.#other;
    while (other.#inboxBytes < windowBytes) {
      const { bytes, onWritten } = this.#unsent.shift() ?? {};
      if (bytes === undefined) break;
      other.#inbox.push(bytes);
      other.#inboxBytes += bytes.length;
      if (onWritten) this.#owner.later(onWritten);
    }
    other.#readLater();
  }

  #readLater(): void {
    if (this.#isReadDue || this.destroyed) return;
    if (this.#inbox.length === 0 && !this.#other.destroyed) return;
    this.#isReadDue = true;
    this.#owner.later(() => {
      this.#isReadDue = false;
      if (!this.destroyed && this.#isFlowing === true) this.#read();
    });
  }

  #read(): void {
    const waiting = Buffer.concat(this.#inbox.splice(0));
    if (waiting.length === 0) {
      this.destroy();
      return;
    }
    const reading = this.#reading;
    const count = this.#owner.pieceOf(Math.min(waiting.length, reading?.buffer.length ?? 2 ** 16));
    if (count < waiting.length) this.#inbox.push(waiting.subarray(count));
    this.#inboxBytes -= count;
    this.#other.#send();
    if (reading === undefined) {
      this.emit('data', waiting.subarray(0, count));
      return;
    }
    waiting.copy(reading.buffer, 0, 0, count);
    if (!reading.callback(count)) this.pause();
  }
}
