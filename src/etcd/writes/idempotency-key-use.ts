/**
 * One use of an idempotency key by one write: finds out what has happened, and then frees the key.
 *
 * A key is free only when no attempt with it can land any more. That is so if etcd has answered
 * them all, or if the key has changed. Otherwise the key is claimed: it gets a value, unless it
 * has changed. Then the write can never happen.
 */
import type { CheckedCall } from '../../api/call-options.js';
import { failureOf } from '../../api/write-outcome.js';
import { RaftError, type Settled } from '../../base/errors.js';
import type { Connection } from '../connection/connection.js';
import { revisionIs } from '../connection/request.js';
import { answerIn } from '../failure.js';
import type { EtcdLease } from '../leases/lease.js';
import type { Received } from '../protobuf/messages.js';
import type { WriteAttempts } from './attempts.js';

export interface IdempotencyKey {
  readonly key: Uint8Array;
  readonly session: IdempotencySession;
  /** Of its last use; 0 before the first one. */
  readonly revision: number;
}

export interface IdempotencySession {
  readonly lease: EtcdLease;
  /** No attempt that has one of them can land. */
  readonly free: IdempotencyKey[];
  count: number;
}

const settleCall = { timeoutMs: 5_000, signal: undefined, node: undefined };
/** The value of a key whose write was not done and never will be. */
const claim = Buffer.from('claimed');
const notDone: Settled = { done: false, revision: undefined };

export class IdempotencyKeyUse {
  readonly #connection: Connection;
  readonly #idempotencyKey: IdempotencyKey;
  readonly #attempts: WriteAttempts;
  /** It stays once it has resolved, because the key then speaks of other writes. */
  #settling: Promise<Settled> | undefined;

  constructor(connection: Connection, idempotencyKey: IdempotencyKey, attempts: WriteAttempts) {
    this.#connection = connection;
    this.#idempotencyKey = idempotencyKey;
    this.#attempts = attempts;
  }

  /** Gives the key to the next write. `revision`: the one that it has in etcd. */
  free(revision: number): void {
    const { key, session } = this.#idempotencyKey;
    session.free.push({ key, session, revision });
  }

  /** Rejects with an unknown outcome, and may then be called again. */
  settle(call: CheckedCall = settleCall): Promise<Settled> {
    this.#settling ??= this.#findOut(this.#connection.remainderOf(call)).catch((error) => {
      this.#settling = undefined;
      const reason = answerIn(error) === 'leaseNotFound' ? forgotten(error) : error;
      throw failureOf(reason, 'unknown', () => this.settle());
    });
    return this.#settling;
  }

  /** Whether etcd still has the lease of the key. */
  async isAlive(call: CheckedCall): Promise<boolean> {
    const { id } = this.#idempotencyKey.session.lease;
    return (await this.#connection.call('leaseTimeToLive', { id }, call)).ttl > 0;
  }

  async #findOut(remaining: () => CheckedCall): Promise<Settled> {
    const { key, session, revision } = this.#idempotencyKey;
    // A read comes first, because an etcd that is full refuses the claim.
    const [found] = (await this.#connection.call('range', { key }, remaining())).kvs;
    if ((found?.modRevision ?? 0) !== revision) return this.#toldBy(found);
    if (!this.#attempts.mayLand) {
      // A key that has ended with its lease looks like one that was never set.
      if (found === undefined && !(await this.isAlive(remaining()))) throw forgotten();
      this.free(revision);
      return notDone;
    }
    const request = {
      compare: [revisionIs(key, revision)],
      success: [{ put: { key, value: claim, lease: session.lease.id } }],
      failure: [{ range: { key } }],
    };
    const { succeeded, responses, header } = await this.#connection.call(
      'txn',
      request,
      remaining(),
    );
    if (!succeeded) return this.#toldBy(responses[0]?.range?.kvs[0]);
    this.free(header?.revision ?? 0);
    return notDone;
  }

  /** What the key says, once it has changed. */
  #toldBy(found: Received<'KeyValue'> | undefined): Settled {
    if (found === undefined || found.modRevision <= this.#idempotencyKey.revision)
      throw forgotten();
    this.free(found.modRevision);
    return claim.equals(found.value) ? notDone : { done: true, revision: found.modRevision };
  }
}

function forgotten(cause?: unknown): RaftError {
  const message = 'the outcome stays unknown: the idempotency keys of this client have ended';
  const details = { outcome: 'unknown' } as const;
  return new RaftError('RAFT_SESSION_EXPIRED', message, { cause, details });
}
