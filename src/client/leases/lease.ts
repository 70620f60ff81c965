/** A lease and a lock of a store in this process, as their holder sees them. */
import type { Lease, LeaseId, Lock } from '../../api/store.js';
import { inMicrotask } from '../../base/runtime/promises.js';

interface HoldingParts {
  /** Asks the nodes to end it. */
  readonly release: () => Promise<unknown>;
  /** Called if `close` ends it, before `release`. */
  readonly onClose: () => void;
  /** Called once, when the thread stops relying on it. */
  readonly onEnd: () => void;
}

/** What a lease and a lock have in common: something that a thread holds until it ends. */
export class Holding {
  readonly release: HoldingParts['release'];
  readonly #onClose: HoldingParts['onClose'];
  readonly #onEnd: HoldingParts['onEnd'];
  /** Made on demand: most holders never look at it. */
  #controller: AbortController | undefined;
  #closing: Promise<void> | undefined;
  #hasFailed = false;

  constructor({ release, onClose, onEnd }: HoldingParts) {
    this.release = release;
    this.#onClose = onClose;
    this.#onEnd = onEnd;
  }

  get hasEnded(): boolean {
    return this.#closing !== undefined;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.hasEnded) this.#controller.abort();
    return this.#controller.signal;
  }

  /** Ends it here, and then on the nodes. After a failure, the next call asks the nodes again. */
  close(): Promise<void> {
    if (!this.hasEnded) this.#onClose();
    if (this.#hasFailed) this.#closing = this.#releaseAtNodes();
    // The holder hears of the end before the next holder begins.
    return this.#end(() => this.#releaseAtNodes());
  }

  async #releaseAtNodes(): Promise<void> {
    this.#hasFailed = false;
    try {
      await this.release();
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }

  /** Ends it here only: the nodes do not have it. */
  lose(): void {
    void this.#end(() => Promise.resolve());
  }

  #end(atNodes: () => Promise<void>): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    // The write leaves this thread only after the listeners of the signal have run.
    this.#closing = inMicrotask(atNodes);
    this.#onEnd();
    this.#controller?.abort();
    return this.#closing;
  }
}

export class ThreadLease implements Lease {
  readonly id: LeaseId;
  readonly ttlMs: number;
  readonly #holding: Holding;

  constructor(id: LeaseId, ttlMs: number, holding: Holding) {
    this.id = id;
    this.ttlMs = ttlMs;
    this.#holding = holding;
  }

  get signal(): AbortSignal {
    return this.#holding.signal;
  }

  close(): Promise<void> {
    return this.#holding.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

export class ThreadLock implements Lock {
  readonly name: string;
  readonly token: number;
  readonly #holding: Holding;

  constructor(name: string, token: number, holding: Holding) {
    this.name = name;
    this.token = token;
    this.#holding = holding;
  }

  get signal(): AbortSignal {
    return this.#holding.signal;
  }

  release(): Promise<void> {
    return this.#holding.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}
