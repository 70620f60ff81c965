/**
 * The leases and locks of one handle of a client. The leader looks after them as long as their
 * thread lives (`replica/leases/lease-expiry.ts`).
 *
 * The write that opens one does not end with the caller's patience. It runs until its outcome is
 * certain, and then what nobody wants any more is released.
 */

import { CallDeadline } from '../../api/call-deadline.js';
import { lockLost, notFree, stopped } from '../../api/refusal.js';
import type { Lease, Lock } from '../../api/store.js';
import { failureOf } from '../../api/write-outcome.js';
import type { Clock } from '../../clock.js';
import { isRaftError } from '../../errors.js';
import { op } from '../../protocol/command.js';
import { ticketState } from '../../protocol/ticket.js';
import { EncodedValue } from '../../protocol/value.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { BatchOptions } from '../batches/batch.js';
import type { ClientCore } from '../core.js';
import { Holding, ThreadLease, ThreadLock } from './lease.js';
import type { Tickets } from './tickets.js';

export interface HoldingsParts {
  readonly core: ClientCore;
  readonly tickets: Tickets;
  readonly clock: Clock;
  /** Aborted when the handle is closed. */
  readonly closing: AbortSignal;
}

/** What the caller has asked for. */
export interface HoldingRequest {
  readonly options: BatchOptions;
  readonly ttlMs: number;
  /** `undefined`: the caller waits without a limit. */
  readonly timeoutMs?: number | undefined;
}

export class Holdings {
  readonly #parts: HoldingsParts;
  /** Those that the nodes have confirmed, and that have not ended. */
  readonly #open = new Set<Holding>();

  constructor(parts: HoldingsParts) {
    this.#parts = parts;
  }

  async lease({ options, ttlMs }: HoldingRequest): Promise<Lease> {
    const { core, tickets } = this.#parts;
    const ticket = tickets.take();
    const holding = this.#holdingOf(ticket);
    const own = { ...options, signal: undefined };
    using deadline = this.#deadlineOf(options, undefined, '');
    const opening = this.#opened(holding, () =>
      core.writes.add(own, op.lease, core.owner, undefined, [ttlMs, ticket]),
    );
    try {
      const { bytes } = await Promise.race([deadline.reached, opening]);
      return new ThreadLease(bytes.readDoubleLE().toString(16), ttlMs, holding);
    } catch (error) {
      this.#abandon(holding);
      throw failureOf(error, 'rejected');
    }
  }

  async lock(name: string, { options, ttlMs, timeoutMs }: HoldingRequest): Promise<Lock> {
    const { core, tickets } = this.#parts;
    const ticket = tickets.take();
    const holding = this.#holdingOf(ticket);
    const own = { ...options, signal: undefined };
    const owner = new EncodedValue(Buffer.from(core.owner));
    using deadline = this.#deadlineOf(options, timeoutMs, name);
    const granted = new Promise<number>((resolve, reject) => {
      tickets.follow(ticket, ({ token, state }) => {
        if (state === ticketState.held) return resolve(token);
        holding.lose();
        reject(core.isStopped ? stopped('rejected') : lockLost(name));
      });
      const send = (): Promise<CommandAnswer> =>
        core.writes.add(own, op.lock, name, owner, [ttlMs, ticket]);
      this.#opened(holding, send, timeoutMs === undefined).then(({ bytes }) => {
        tickets.hear({ bytes, start: 0, end: bytes.length });
      }, reject);
    });
    try {
      const token = await Promise.race([deadline.reached, granted]);
      // The news of the lock may overtake the answer to the write.
      if (!holding.hasEnded) this.#open.add(holding);
      deadline.signal.throwIfAborted();
      return new ThreadLock(name, token, holding);
    } catch (error) {
      this.#abandon(holding);
      // Its write may have been done. But the caller has no lock, and never gets this one.
      throw failureOf(error, 'rejected');
    }
  }

  /** Ends them all, so that their keys go now and not when the thread ends. */
  async close(): Promise<void> {
    await Promise.allSettled(Array.from(this.#open, (holding) => holding.close()));
  }

  #holdingOf(ticket: number): Holding {
    const { tickets } = this.#parts;
    const holding: Holding = new Holding({
      release: () => tickets.release(ticket),
      onEnd: () => {
        this.#open.delete(holding);
        tickets.forget(ticket);
      },
    });
    return holding;
  }

  /** Throws if the call has ended before it began. */
  #deadlineOf({ signal }: BatchOptions, timeoutMs: number | undefined, name: string): CallDeadline {
    const { clock, closing } = this.#parts;
    if (signal?.aborted) throw failureOf(signal.reason, 'rejected');
    const late = (): unknown => notFree(name, timeoutMs ?? 0);
    return new CallDeadline({ clock, signals: [signal, closing], timeoutMs, late });
  }

  /** Sends the write that opens a holding. If `isPatient`, it is repeated after a timeout. */
  async #opened(
    holding: Holding,
    send: () => Promise<CommandAnswer>,
    isPatient = false,
  ): Promise<CommandAnswer> {
    for (;;) {
      try {
        const answer = await send();
        this.#confirm(holding);
        return answer;
      } catch (error) {
        const settling = this.#parts.tickets.settle(error).then((mayBeDone) => {
          if (mayBeDone) this.#confirm(holding);
        });
        if (!isPatient || !isRaftError(error, 'RAFT_TIMEOUT')) throw error;
        await settling;
        if (holding.hasEnded) throw error;
      }
    }
  }

  /** The caller has given up. If the nodes do not have the holding yet, `#confirm` ends it. */
  #abandon(holding: Holding): void {
    if (this.#open.has(holding)) holding.close().catch(() => undefined);
    else holding.lose();
  }

  /** The nodes have the holding, or may have it. */
  #confirm(holding: Holding): void {
    if (holding.hasEnded) holding.release().catch(() => undefined);
    else this.#open.add(holding);
  }
}
