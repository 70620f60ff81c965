/**
 * Provides a connection between two simulated processes. Bytes arrive in order, but with a delay
 * and in chunks of any size.
 */
import { EventEmitter } from 'node:events';
import type { Connection, OnReadOptions } from '../../../../src/base/system/system.js';

/** What an end needs of the process that has it. */
export interface EndOwner {
  readonly isAlive: boolean;
  /** Runs code of the process after a delay, unless it is dead by then. A freeze holds it back. */
  later(run: () => void): void;
  /** How many of so many bytes one read gets. */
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
  /** What the kernel holds for this end. */
  readonly #inbox: Buffer[] = [];
  #inboxBytes = 0;
  /** Writes of this end for which the kernel had no room. */
  #unsent: { readonly bytes: Buffer; readonly onWritten: (() => void) | undefined }[] = [];
  /** Absent until somebody reads or pauses. */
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

  /** The other end still reads what the kernel has taken. */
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
