/**
 * Implements `lease()` and `lock()` for one _handle_, a store object that shares a client with
 * others but is closed separately. The leases and locks (together, _holdings_) that the handle
 * acquires are tracked here, so that closing it releases them. The client does not renew holdings:
 * the leader keeps them alive for as long as the client's thread lives
 * (`replica/leases/lease-expiry.ts`).
 *
 * If the caller times out or aborts, the write that acquires a holding may still be applied, and
 * would leave a lock that nobody releases. The client therefore follows the write until its outcome
 * is certain, and then releases the holding if nobody wants it any more. Each holding has a
 * client-chosen _local lease id_, so it can be released even if the response was lost.
 *
 * An injected fault can make a holding _lapse_, which means that the leader may have revoked it
 * (`lapses.ts`). If that happens before the response arrives, the caller has not lost anything yet.
 * The client then distrusts the response, and restarts the call with a new local lease id.
 */

import type { Lease, Lock } from '../../api/store.ts';
import { lockLost, lockTimedOut, stopped } from '../../api/store-errors.ts';
import { failureOf } from '../../api/write-outcome.ts';
import { isRaftError } from '../../base/errors.ts';
import { type Clock, sleep, type Timer } from '../../base/time/clock.ts';
import { onAbort } from '../../base/time/on-abort.ts';
import { op } from '../../protocol/command.ts';
import { localLeaseState } from '../../protocol/lease-update.ts';
import { EncodedValue } from '../../protocol/value.ts';
import type { BatchOptions } from '../batches/batch.ts';
import type { DecodedResponse } from '../batches/responses.ts';
import type { ClientCore } from '../core.ts';
import { Holding, ThreadLease, ThreadLock } from './lease.ts';
import type { LocalLeases } from './local-leases.ts';

export interface HoldingsParts {
  readonly core: ClientCore;
  readonly localLeases: LocalLeases;
  readonly clock: Clock;
}

/** The arguments of a `lease()` or `lock()` call. */
export interface HoldingRequest {
  readonly options: BatchOptions;
  readonly ttlMs: number;
  readonly reserveBytes?: number | undefined;
  /** How long to wait for a lock. `undefined` means no limit. */
  readonly timeoutMs?: number | undefined;
}

/**
 * A call that is waiting for its lease or lock. Only the first `succeed` or `fail` takes effect.
 */
interface Wait<T> {
  readonly succeed: (result: T | Promise<T>) => void;
  readonly fail: (reason: unknown) => void;
  /** Fails the call after a delay, unless it has finished by then. */
  readonly failAfter: (delayMs: number, reason: () => unknown) => void;
}

export class Holdings {
  readonly #parts: HoldingsParts;
  readonly #owner: EncodedValue;
  /** The holdings that the nodes have confirmed and that are still active. */
  readonly #open = new Set<Holding>();
  /**
   * Holdings that are closed locally but not yet released on the nodes. Their callers may not be
   * awaiting the release.
   */
  readonly #releasing = new Set<Holding>();
  readonly #waits = new Set<Wait<never>>();

  constructor(parts: HoldingsParts) {
    this.#parts = parts;
    this.#owner = new EncodedValue(Buffer.from(parts.core.owner));
  }

  lease(request: HoldingRequest): Promise<Lease> {
    const { options, ttlMs } = request;
    const { core, localLeases, clock } = this.#parts;
    const localLeaseId = localLeases.nextId();
    const holding = this.#holdingOf(localLeaseId);
    const own = withoutSignal(options);
    const sinceMs = options.sinceMs ?? clock.nowMs();
    const again = (): Promise<Lease> =>
      this.lease({ ...request, options: { ...options, sinceMs } });
    return this.#wait<Lease>(holding, options, ({ succeed, fail }) => {
      let hasResponse = false;
      let hasLapsed = false;
      const onLapse = (): void => {
        hasLapsed = true;
        if (hasResponse) giveUp(holding);
      };
      core.lapses.watch(localLeaseId, { ttlMs, onLapse });
      const send = (): Promise<DecodedResponse> =>
        core.writes.add(
          own,
          op.lease,
          core.owner,
          undefined,
          this.#argumentsOf(request, localLeaseId),
        );
      this.#acquire(holding, send).then(({ bytes }) => {
        core.lapses.check();
        hasResponse = true;
        if (holding.hasEnded) return;
        if (hasLapsed) succeed(this.#restart(holding, again));
        else succeed(new ThreadLease(bytes.readDoubleLE().toString(16), ttlMs, holding));
      }, fail);
    });
  }

  /**
   * Acquires a lock, waiting in the lock's queue if another client holds it. A free lock needs no
   * timer, because its write has the same timeout as the call. A timer is set only for waiting in
   * the queue.
   */
  lock(name: string, request: HoldingRequest): Promise<Lock> {
    const { options, ttlMs, timeoutMs } = request;
    const { core, localLeases, clock } = this.#parts;
    const localLeaseId = localLeases.nextId();
    const holding = this.#holdingOf(localLeaseId);
    const own = withoutSignal(options);
    const waitsIndefinitely = timeoutMs === undefined;
    const sinceMs = waitsIndefinitely ? undefined : (options.sinceMs ?? clock.nowMs());
    const endMs = (sinceMs ?? 0) + (timeoutMs ?? 0);
    const again = (): Promise<Lock> =>
      this.lock(name, { ...request, options: { ...options, sinceMs } });
    const late = (): unknown => lockTimedOut(name, timeoutMs ?? 0);
    return this.#wait<Lock>(holding, options, ({ succeed, fail, failAfter }) => {
      let hasResponse = false;
      let hasLapsed = false;
      const onLapse = (): void => {
        hasLapsed = true;
        if (!hasResponse) return;
        giveUp(holding);
        fail(lockLost(name));
      };
      const mayContinue = (): boolean => {
        core.lapses.check();
        hasResponse = true;
        if (hasLapsed && !holding.hasEnded) succeed(this.#restart(holding, again));
        return !hasLapsed;
      };
      core.lapses.watch(localLeaseId, { ttlMs, onLapse });
      localLeases.follow(localLeaseId, ({ token, state }) => {
        if (!core.isStopped && !mayContinue()) return;
        if (state === localLeaseState.held) {
          // The notification that the lock was granted may overtake the response to the write.
          this.#open.add(holding);
          succeed(new ThreadLock(name, token, holding));
          return;
        }
        holding.lose();
        fail(core.isStopped ? stopped('rejected') : lockLost(name));
      });
      const send = (): Promise<DecodedResponse> =>
        core.writes.add(own, op.lock, name, this.#owner, this.#argumentsOf(request, localLeaseId));
      this.#acquire(holding, send, waitsIndefinitely).then(
        ({ bytes }) => {
          if (!mayContinue()) return;
          localLeases.handleUpdates({ bytes, start: 0, end: bytes.length });
          if (!waitsIndefinitely) failAfter(Math.max(0, endMs - clock.nowMs()), late);
        },
        (error) => fail(!waitsIndefinitely && isRaftError(error, 'RAFT_TIMEOUT') ? late() : error),
      );
    });
  }

  /**
   * Releases all holdings and fails all waiting calls, so that leased keys are deleted now rather
   * than when the thread exits.
   */
  async close(reason = (): unknown => stopped('rejected')): Promise<void> {
    const { core, clock } = this.#parts;
    const closings = [...this.#open, ...this.#releasing].map((holding) => holding.close());
    for (const { fail } of this.#waits) fail(reason());
    const until = Promise.allSettled(closings);
    // A client that a fault has cut off would only wait for its timeout. Either its releases are
    // retried later, or the client exits, which also releases them.
    if (closings.length === 0 || core.lapses.isSilent) return;
    const { retry, requestTimeoutMs } = core.requests.limits;
    await (retry ? sleep(clock, requestTimeoutMs, { until }) : until);
  }

  /** Discards a holding that lapsed before the caller received it, and restarts the call. */
  #restart<T>(holding: Holding, begin: () => Promise<T>): Promise<T> {
    giveUp(holding);
    return begin();
  }

  /** Returns the command's arguments. */
  #argumentsOf({ ttlMs, reserveBytes }: HoldingRequest, localLeaseId: number): number[] {
    return reserveBytes === undefined ? [ttlMs, localLeaseId] : [ttlMs, localLeaseId, reserveBytes];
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
   * Runs `begin`, and returns a promise that settles with whatever `begin` reports, unless the
   * signal aborts or the handle closes first. This avoids creating an `AbortSignal`, which would
   * cost as much as a write.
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
        // The write may have been applied, but the caller never receives this holding, so the
        // outcome is `rejected`.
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

  /**
   * Sends the write that acquires a holding. If the write fails but may have been applied, the
   * holding is still confirmed, so that it gets released. If `waitsIndefinitely` is true, the write
   * is retried after a timeout.
   */
  async #acquire(
    holding: Holding,
    send: () => Promise<DecodedResponse>,
    waitsIndefinitely = false,
  ): Promise<DecodedResponse> {
    for (;;) {
      try {
        const response = await send();
        this.#confirm(holding);
        return response;
      } catch (error) {
        const settling = this.#parts.localLeases.settle(error).then((mayBeDone) => {
          if (mayBeDone) this.#confirm(holding);
        });
        if (!waitsIndefinitely || !isRaftError(error, 'RAFT_TIMEOUT')) throw error;
        await settling;
        if (holding.hasEnded) throw error;
      }
    }
  }

  /**
   * Cleans up after a caller that gave up. If the nodes have not confirmed the holding yet,
   * `#confirm` releases it later.
   */
  #abandon(holding: Holding): void {
    if (this.#open.has(holding)) holding.close().catch(() => undefined);
    else holding.lose();
  }

  /**
   * Records that the nodes have the holding, or may have it, and releases it if the caller has
   * already given up.
   */
  #confirm(holding: Holding): void {
    if (holding.hasEnded) giveUp(holding);
    else this.#open.add(holding);
  }
}

/**
 * Closes a holding locally and releases it in the background. The nodes may have revoked it
 * already, so nothing waits for their response.
 */
function giveUp(holding: Holding): void {
  holding.lose();
  holding.release().catch(() => undefined);
}

/** Removes the abort signal, so that the write continues when the caller gives up. */
function withoutSignal(options: BatchOptions): BatchOptions {
  return options.signal === undefined ? options : { ...options, signal: undefined };
}
