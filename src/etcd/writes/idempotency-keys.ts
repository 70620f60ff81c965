/**
 * Writes that etcd does once, however often they are sent.
 *
 * Each write also sets an idempotency key, which no other write under way uses. The write requires
 * that this key has not changed since its last use.
 *
 *     if   the key is at revision 7, and the conditions of the write hold
 *     then write, and set the key        now it is at revision 9: a repeat finds that, and stops
 *     else read the key
 *
 * All these keys share one lease. When it ends, so do they, and writes that are still under way
 * fail because the lease is gone. `idempotency-key-use.ts` settles a write, and frees its key.
 */
import type { CheckedCall } from '../../api/call-options.js';
import { sleep } from '../../base/time/clock.js';
import type { Connection } from '../connection/connection.js';
import { type EtcdTransaction, revisionIs } from '../connection/request.js';
import { answerIn } from '../failure.js';
import type { KeySpace } from '../key-space.js';
import { EtcdLease, grantLease } from '../leases/lease.js';
import type { Received } from '../protobuf/messages.js';
import type { WriteAttempts } from './attempts.js';
import {
  type IdempotencyKey,
  IdempotencyKeyUse,
  type IdempotencySession,
} from './idempotency-key-use.js';

/** How long the keys outlive a program that ends without closing its store. */
const sessionTtlMs = 60_000;
/** With `retry`. A write cannot be repeated after its client was cut off for so long. */
const patientTtlMs = 86_400_000;

/** The answer to a write. If it was lost, only the revision of the write is known. */
export interface WriteAnswer {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly responses: readonly Partial<Received<'ResponseOp'>>[] | undefined;
}

export class IdempotencyKeys {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  #session: IdempotencySession | undefined;
  /** Resolves when the first request for a lease has ended, even if it failed. */
  #opening: Promise<void> | undefined;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#space = space;
  }

  /** Does a transaction once. `remaining` gives the call with the time that is left for it. */
  async write(
    transaction: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer> {
    attempts.isRepeatable = true;
    for (;;) {
      const idempotencyKey = await this.#take(remaining());
      const answer = await this.#writeWith(idempotencyKey, transaction, remaining, attempts);
      if (answer) return answer;
    }
  }

  async close(): Promise<void> {
    await this.#session?.lease.close();
  }

  async #take(call: CheckedCall): Promise<IdempotencyKey> {
    const session = this.#session ?? (await this.#open(call));
    const idempotencyKey = session.free.pop();
    if (idempotencyKey) return idempotencyKey;
    session.count += 1;
    const key = this.#space.ownKey(`${session.lease.id}/${session.count}`);
    return { key, session, revision: 0 };
  }

  /**
   * The first write requests the lease. That request may fail or hang, because it has the signal
   * and time limit of that write. So each other write waits for at most half of its own time limit.
   * If there is still no lease, it requests one. Unused leases expire.
   */
  async #open(call: CheckedCall): Promise<IdempotencySession> {
    const until = this.#opening;
    if (until === undefined) {
      const granting = this.#grant(call);
      this.#opening = Promise.allSettled([granting]).then(() => {
        this.#opening = undefined;
      });
      return await granting;
    }
    const { signal, timeoutMs } = call;
    const remaining = this.#connection.remainderOf(call);
    await sleep(this.#connection.clock, timeoutMs / 2, signal ? { signal, until } : { until });
    return this.#session ?? (await this.#grant(remaining()));
  }

  async #grant(call: CheckedCall): Promise<IdempotencySession> {
    const ttlMs = this.#connection.retry ? patientTtlMs : sessionTtlMs;
    const grant = await grantLease(this.#connection, { ...call, ttlMs });
    if (this.#session) return this.#session;
    const lease = new EtcdLease(this.#connection, grant);
    // Writes that are under way may still use the lease. It may even live on.
    lease.signal.addEventListener('abort', () => {
      this.#session = undefined;
    });
    this.#session = { lease, free: [], count: 0 };
    return this.#session;
  }

  /** Resolves to `undefined` if nothing was done, and the key is of no use any more. */
  async #writeWith(
    idempotencyKey: IdempotencyKey,
    { compare, success, failure }: EtcdTransaction,
    remaining: () => CheckedCall,
    attempts: WriteAttempts,
  ): Promise<WriteAnswer | undefined> {
    const { key, session } = idempotencyKey;
    const request = {
      compare: [revisionIs(key, idempotencyKey.revision), ...compare],
      success: [...success, { put: { key, lease: session.lease.id } }],
      failure: [{ range: { key } }, ...failure],
    };
    const use = new IdempotencyKeyUse(this.#connection, idempotencyKey, attempts);
    attempts.settle = () => use.settle();
    let answer: Received<'TxnResponse'>;
    try {
      answer = await this.#connection.call('txn', request, remaining(), attempts);
    } catch (error) {
      if (attempts.isInDoubt) {
        const goesOn = this.#connection.retry || attempts.outlastsLeases;
        if (!goesOn || answerIn(error) !== 'leaseNotFound') throw error;
        // The lease of one of its keys has ended while the write was repeated.
        const { revision } = await use.settle(remaining());
        if (revision) return { succeeded: true, revision, responses: undefined };
        attempts.notDone();
        throw error;
      }
      use.free(idempotencyKey.revision);
      if (answerIn(error) !== 'leaseNotFound' || (await use.isAlive(remaining()))) throw error;
      // It has ended in etcd already.
      session.lease.close().catch(() => undefined);
      return undefined;
    }
    const { succeeded, responses } = answer;
    const revision = answer.header?.revision ?? 0;
    if (succeeded) {
      use.free(revision);
      return { succeeded, revision, responses };
    }
    const found = responses[0]?.range?.kvs[0];
    const foundRevision = found?.modRevision ?? 0;
    if (foundRevision > idempotencyKey.revision) {
      // An earlier attempt was done, or a proxy has sent this one twice.
      use.free(foundRevision);
      return { succeeded: true, revision: foundRevision, responses: undefined };
    }
    attempts.ended('none');
    if (attempts.isInDoubt) {
      // An earlier attempt may still come, and find that the conditions hold.
      const settled = await use.settle(remaining());
      if (settled.revision)
        return { succeeded: true, revision: settled.revision, responses: undefined };
    } else if (foundRevision < idempotencyKey.revision) {
      // The lease has ended, or etcd was restored. The other keys are no better.
      session.free.length = 0;
      return undefined;
    } else {
      use.free(idempotencyKey.revision);
    }
    return { succeeded, revision, responses: responses.slice(1) };
  }
}
