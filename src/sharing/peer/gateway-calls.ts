/**
 * The client side of remote calls to the gateway, the actor that serves a shared store's socket in
 * the host process. These calls are handled by the gateway itself rather than relayed to a node:
 * operator calls, and finding the revision at which a watch starts.
 *
 * Calls wait while there is no connection. If the host goes away, a pending call is either resent
 * to the next host or rejected.
 */

import { stopped } from '../../api/store-errors.ts';
import { RaftError, unpackError } from '../../base/errors.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import { momentOf } from '../../base/time/thread-time.ts';
import type { WaitOptions } from '../../base/time/waiting.ts';
import { type ClientNotice, type GatewayNotice, noticeBytesMax } from '../socket/notices.ts';
import type { HostConnection } from './host-connection.ts';

interface OpenCall {
  readonly notice: ClientNotice;
  /** Whether to resend the call to the next host if the connection is lost. */
  readonly isRepeated: boolean;
  readonly resolve: (value: unknown) => void;
  readonly reject: (reason: unknown) => void;
}

type CallLimit = WaitOptions & Partial<Pick<OpenCall, 'isRepeated'>>;

export class GatewayCalls {
  readonly #clock: Clock;
  readonly #open = new Map<number, OpenCall>();
  #connection: HostConnection | undefined;
  #lastId = 0;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls back with a revision that precedes every change started after this call, or with 0 if the
   * query fails. A watch starts from that revision. There is no timeout, because a watch has none.
   */
  readonly findRevision = (onFound: (revision: number) => void): void => {
    const resolve = (revision: unknown): void => onFound(Number(revision));
    const call = { isRepeated: true, resolve, reject: () => onFound(0) };
    const clock = this.#clock.steady ?? this.#clock;
    const atMs = clock.nowMs();
    this.#begin('revisionAt', clock === systemClock ? momentOf(atMs) : [atMs], call);
  };

  /**
   * Calls a gateway method, first waiting for a host if there is none. Rejects with
   * `RAFT_NODE_DOWN` if the connection is lost and `isRepeated` is false. Can also reject with
   * `RAFT_TIMEOUT`, `RAFT_STOPPED` or the signal's reason.
   */
  async call(
    method: string,
    args: unknown[] = [],
    { timeoutMs, signal, isRepeated = false }: CallLimit = {},
  ): Promise<unknown> {
    signal?.throwIfAborted();
    if (this.#isClosed) throw stopped('rejected');
    if (Buffer.byteLength(JSON.stringify([method, args])) > noticeBytesMax - 64) {
      const message =
        'The request to the process that hosts the store exceeds the size limit of ' +
        `${noticeBytesMax} bytes and was not sent. Use shorter arguments.`;
      throw new RaftError('RAFT_VALUE_TOO_LARGE', message, { details: { outcome: 'rejected' } });
    }
    let id = 0;
    const result = new Promise((resolve, reject) => {
      id = this.#begin(method, args, { isRepeated, resolve, reject });
    });
    const giveUp = (reason: unknown): void => {
      this.#take(id)?.reject(reason);
      this.#connection?.sendNotice({ kind: 'cancel', id });
    };
    const message =
      `The process that hosts the store did not respond within ${timeoutMs} ms. The request ` +
      'may or may not have been carried out. Check whether that process is frozen or overloaded.';
    using _deadline = new CallDeadline({
      clock: this.#clock,
      signals: [signal],
      timeoutMs,
      late: () =>
        new RaftError('RAFT_TIMEOUT', message, { details: { timeoutMs: timeoutMs ?? 0 } }),
      onReach: giveUp,
    });
    return await result;
  }

  settle({ id, value, error }: GatewayNotice & { kind: 'result' }): void {
    const call = this.#take(id);
    if (error === undefined) call?.resolve(value);
    else call?.reject(unpackError(error));
  }

  /**
   * Sends all pending calls over a new connection. With `undefined`, rejects those that are not to
   * be resent.
   */
  connect(connection: HostConnection | undefined): void {
    this.#connection = connection;
    for (const [id, { notice, isRepeated }] of this.#open) {
      if (connection !== undefined) connection.sendNotice(notice);
      else if (!isRepeated) this.#take(id)?.reject(hostEnded());
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const id of this.#open.keys()) this.#take(id)?.reject(stopped('unknown'));
  }

  #begin(method: string, args: unknown[], call: Omit<OpenCall, 'notice'>): number {
    this.#lastId += 1;
    const notice = { kind: 'call', id: this.#lastId, method, args } as const;
    this.#open.set(notice.id, { ...call, notice });
    this.#connection?.sendNotice(notice);
    return notice.id;
  }

  #take(id: number): OpenCall | undefined {
    const call = this.#open.get(id);
    this.#open.delete(id);
    return call;
  }
}

function hostEnded(): RaftError {
  const message =
    'The process that hosted the store exited or closed the store before it responded. The ' +
    'request may or may not have been carried out, so check its effect before you repeat it.';
  return new RaftError('RAFT_NODE_DOWN', message, { details: { outcome: 'unknown' } });
}
