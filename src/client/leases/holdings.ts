/**
 * The leases and locks of one handle of a client. The leader looks after them as long as their
 * thread lives (`replica/leases/lease-expiry.ts`).
 *
 * The write that opens one does not end with the caller's patience. It runs until its outcome is
 * certain, and then what nobody wants any more is released.
 *
 * A fault can make a ticket lapse (`lapses.ts`). If its answer has not come by then, the caller has
 * lost nothing yet. The answer is not trusted, and the call begins again with another ticket.
 */

import { lockLost, notFree, stopped } from '../../api/refusal.js';
import type { Lease, Lock } from '../../api/store.js';
import { failureOf } from '../../api/write-outcome.js';
import { isRaftError } from '../../base/errors.js';
import { type Clock, sleep, type Timer } from '../../base/time/clock.js';
import { onAbort } from '../../base/time/on-abort.js';
import { op } from '../../protocol/command.js';
import { localLeaseState } from '../../protocol/lease-update.js';
import { EncodedValue } from '../../protocol/value.js';
import type { CommandAnswer } from '../batches/answers.js';
import type { BatchOptions } from '../batches/batch.js';
import type { ClientCore } from '../core.js';
import { Holding, ThreadLease, ThreadLock } from './lease.js';
import type { LocalLeases } from './local-leases.js';

export interface HoldingsParts {
  readonly core: ClientCore;
  readonly localLeases: LocalLeases;
  readonly clock: Clock;
}

/** What the caller has asked for. */
export interface HoldingRequest {
  readonly options: BatchOptions;
  readonly ttlMs: number;
  readonly reserveBytes?: number | undefined;
  /** `undefined`: the caller waits without a limit. */
  readonly timeoutMs?: number | undefined;
}

/** A call that waits for its lease or lock. It ends once. */
interface Wait<T> {
  readonly succeed: (result: T | Promise<T>) => void;
  readonly fail: (reason: unknown) => void;
  /** Fails it after a time, unless it has ended. */
  readonly failAfter: (delayMs: number, reason: () => unknown) => void;
}

export class Holdings {
  readonly #parts: HoldingsParts;
  readonly #owner: EncodedValue;
  /** Those that the nodes have confirmed, and that have not ended. */
  readonly #open = new Set<Holding>();
  /** Those that have ended here, but not yet on the nodes. Their callers may have left. */
  readonly #releasing = new Set<Holding>();
  readonly #waits = new Set<Wait<never>>();

  constructor(parts: HoldingsParts) {
    this.#parts = parts;
    this.#owner = new EncodedValue(Buffer.from(parts.core.owner));
  }

  lease(request: HoldingRequest): Promise<Lease> {
    const { options, ttlMs } = request;
    const { core, localLeases, clock } = this.#parts;
    const localLeaseId = localLeases.take();
    const holding = this.#holdingOf(localLeaseId);
    const own = withoutSignal(options);
    const sinceMs = options.sinceMs ?? clock.nowMs();
    const again = (): Promise<Lease> =>
      this.lease({ ...request, options: { ...options, sinceMs } });
    return this.#wait<Lease>(holding, options, ({ succeed, fail }) => {
      let isAnswered = false;
      let hasLapsed = false;
      const onLapse = (): void => {
        hasLapsed = true;
        if (isAnswered) giveUp(holding);
      };
      core.lapses.watch(localLeaseId, { ttlMs, onLapse });
      const send = (): Promise<CommandAnswer> =>
        core.writes.add(
          own,
          op.lease,
          core.owner,
          undefined,
          this.#argumentsOf(request, localLeaseId),
        );
      this.#opened(holding, send).then(({ bytes }) => {
        core.lapses.look();
        isAnswered = true;
        if (holding.hasEnded) return;
        if (hasLapsed) succeed(this.#again(holding, again));
        else succeed(new ThreadLease(bytes.readDoubleLE().toString(16), ttlMs, holding));
      }, fail);
    });
  }

  /**
   * A free lock needs no timer, because its write has the same time limit as the call. A timer is
   * set only for a wait in the line.
   */
  lock(name: string, request: HoldingRequest): Promise<Lock> {
    const { options, ttlMs, timeoutMs } = request;
    const { core, localLeases, clock } = this.#parts;
    const localLeaseId = localLeases.take();
    const holding = this.#holdingOf(localLeaseId);
    const own = withoutSignal(options);
    const isPatient = timeoutMs === undefined;
    const sinceMs = isPatient ? undefined : (options.sinceMs ?? clock.nowMs());
    const endMs = (sinceMs ?? 0) + (timeoutMs ?? 0);
    const again = (): Promise<Lock> =>
      this.lock(name, { ...request, options: { ...options, sinceMs } });
    const late = (): unknown => notFree(name, timeoutMs ?? 0);
    return this.#wait<Lock>(holding, options, ({ succeed, fail, failAfter }) => {
      let isAnswered = false;
      let hasLapsed = false;
      const onLapse = (): void => {
        hasLapsed = true;
        if (!isAnswered) return;
        giveUp(holding);
        fail(lockLost(name));
      };
      const mayGoOn = (): boolean => {
        core.lapses.look();
        isAnswered = true;
        if (hasLapsed && !holding.hasEnded) succeed(this.#again(holding, again));
        return !hasLapsed;
      };
      core.lapses.watch(localLeaseId, { ttlMs, onLapse });
      localLeases.follow(localLeaseId, ({ token, state }) => {
        if (!core.isStopped && !mayGoOn()) return;
        if (state === localLeaseState.held) {
          // The news of the lock may overtake the answer to the write.
          this.#open.add(holding);
          succeed(new ThreadLock(name, token, holding));
          return;
        }
        holding.lose();
        fail(core.isStopped ? stopped('rejected') : lockLost(name));
      });
      const send = (): Promise<CommandAnswer> =>
        core.writes.add(own, op.lock, name, this.#owner, this.#argumentsOf(request, localLeaseId));
      this.#opened(holding, send, isPatient).then(
        ({ bytes }) => {
          if (!mayGoOn()) return;
          localLeases.hear({ bytes, start: 0, end: bytes.length });
          if (!isPatient) failAfter(Math.max(0, endMs - clock.nowMs()), late);
        },
        (error) => fail(!isPatient && isRaftError(error, 'RAFT_TIMEOUT') ? late() : error),
      );
    });
  }

  /** Ends them all, so that their keys go now and not when the thread ends. */
  async close(reason = (): unknown => stopped('rejected')): Promise<void> {
    const { core, clock } = this.#parts;
    const closings = [...this.#open, ...this.#releasing].map((holding) => holding.close());
    for (const { fail } of this.#waits) fail(reason());
    const until = Promise.allSettled(closings);
    // A silent client would only wait for its time limit. Its releases are repeated, or it ends.
    if (closings.length === 0 || core.lapses.isSilent) return;
    const { retry, requestTimeoutMs } = core.requests.limits;
    await (retry ? sleep(clock, requestTimeoutMs, { until }) : until);
  }

  /** Replaces a holding that has lapsed before its caller got it. */
  #again<T>(holding: Holding, begin: () => Promise<T>): Promise<T> {
    giveUp(holding);
    return begin();
  }

  /** An old host gets no reserve, because a later release may replay its log. */
  #argumentsOf({ ttlMs, reserveBytes }: HoldingRequest, localLeaseId: number): number[] {
    const hasReserve = reserveBytes !== undefined && !this.#parts.core.hasOldHost();
    return hasReserve ? [ttlMs, localLeaseId, reserveBytes] : [ttlMs, localLeaseId];
  }

  #holdingOf(localLeaseId: number): Holding {
    const { core, localLeases } = this.#parts;
    const holding: Holding = new Holding({
      release: () =>
        localLeases.release(localLeaseId).finally(() => this.#releasing.delete(holding)),
      onClose: () => this.#releasing.add(holding),
      onEnd: () => {
        this.#open.delete(holding);
        localLeases.forget(localLeaseId);
        core.lapses.forget(localLeaseId);
      },
    });
    return holding;
  }

  /**
   * Ends with what `begin` reports, or with the signal or the handle. It makes no signal of its
   * own, which would cost as much as a write.
   */
  #wait<T>(holding: Holding, { signal }: BatchOptions, begin: (wait: Wait<T>) => void): Promise<T> {
    const { clock } = this.#parts;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) throw failureOf(signal.reason, 'rejected');
      let timer: Timer | undefined;
      const end = (): boolean => {
        timer?.[Symbol.dispose]();
        listener?.[Symbol.dispose]();
        return this.#waits.delete(wait);
      };
      const fail = (error: unknown): void => {
        if (!end()) return;
        this.#abandon(holding);
        // Its write may have been done. But the caller has nothing, and never gets this one.
        reject(failureOf(error, 'rejected'));
      };
      const wait: Wait<T> = {
        succeed: (result) => {
          if (end()) resolve(result);
        },
        fail,
        failAfter: (delayMs, reason) => {
          if (this.#waits.has(wait)) timer = clock.setTimer(delayMs, () => fail(reason()));
        },
      };
      const listener = signal && onAbort(signal, () => fail(signal.reason));
      this.#waits.add(wait);
      begin(wait);
    });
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
        const settling = this.#parts.localLeases.settle(error).then((mayBeDone) => {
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
    if (holding.hasEnded) giveUp(holding);
    else this.#open.add(holding);
  }
}

/** Ends it here at once. The nodes may have ended it, too, so nobody waits for them. */
function giveUp(holding: Holding): void {
  holding.lose();
  holding.release().catch(() => undefined);
}

/** The write goes on when the caller gives up. */
function withoutSignal(options: BatchOptions): BatchOptions {
  return options.signal === undefined ? options : { ...options, signal: undefined };
}
