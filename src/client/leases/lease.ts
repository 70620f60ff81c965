/**
 * The `Lease` and `Lock` objects that the embedded store's client returns to the application. Both
 * wrap a `Holding`, which tracks whether the lease or lock is still held, aborts its `signal` when
 * it is not, and releases it on the nodes. `holdings.ts` acquires them.
 */
import type { Lease, LeaseId, Lock } from '../../api/store.ts';
import { inMicrotask } from '../../base/runtime/promises.ts';
import { unscoped } from '../../base/runtime/scope.ts';

interface HoldingParts {
  /** Asks the nodes to release the lease or lock. */
  readonly release: () => Promise<unknown>;
  /** Called before `release`, if the holding is ended by `close` rather than lost. */
  readonly onClose: () => void;
  /** Called once, when the holding is closed or lost and the thread stops relying on it. */
  readonly onEnd: () => void;
}

/** The lifecycle that leases and locks share: held by a thread until it is closed or lost. */
export class Holding {
  readonly release: HoldingParts['release'];
  readonly #onClose: HoldingParts['onClose'];
  readonly #onEnd: HoldingParts['onEnd'];
  /** Created lazily, because most holders never use `signal`. */
  #controller: AbortController | undefined;
  /**
   * Set once the holding has ended. After `close`, it settles with the latest attempt to release
   * it.
   */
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

  /**
   * Ends the holding locally, and then releases it on the nodes. If the release fails, the next
   * call retries it.
   */
  close(): Promise<void> {
    if (!this.hasEnded) this.#onClose();
    if (this.#hasFailed) this.#closing = this.#releaseAtNodes();
    // The signal is aborted first, so the current holder is notified before the next holder can
    // start.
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

  /** Ends the holding locally. Unlike `close`, this does not ask the nodes to release it. */
  lose(): void {
    void this.#end(() => Promise.resolve());
  }

  #end(atNodes: () => Promise<void>): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    // Release in a microtask, so that the write is sent only after the signal's listeners have run.
    this.#closing = inMicrotask(atNodes);
    this.#onEnd();
    unscoped(() => this.#controller?.abort());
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
