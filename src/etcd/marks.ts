/**
 * Writes that etcd does once, however often they are sent.
 *
 * Each write also sets a mark: a key of its own, which no other write under way uses. The write
 * requires that the mark has not changed since its last use.
 *
 *     if   mark is at revision 7, and the conditions of the write hold
 *     then write, and set the mark       now it is at revision 9: a repeat finds that, and stops
 *     else read the mark
 *
 * To settle a write, its mark is claimed: it gets a value, unless it has changed. Then the write
 * can never happen. All marks hang on one lease. When it ends, so do they, and writes that are
 * still under way fail because the lease is gone.
 */
import type { CheckedCall } from '../client/verb-options.js';
import { sleep } from '../clock.js';
import { isRaftError, RaftError, type Settled } from '../errors.js';
import type { Connection } from './connection.js';
import { etcdText, isAbout } from './failure.js';
import { inDoubt, type MarkedRequest } from './fate.js';
import type { KeySpace } from './key-space.js';
import { EtcdLease, grantLease } from './lease.js';
import type { Received } from './messages.js';
import { type EtcdTransaction, revisionIs } from './request.js';

/** How long the marks outlive a program that ends without closing its store. */
const sessionTtlMs = 60_000;
const settleTimeoutMs = 5_000;
/** The value of a mark whose write was not done and never will be. */
const claim = Buffer.from('claimed');

interface Mark {
  readonly key: Uint8Array;
  readonly session: Session;
  /** Of its last use; 0 before the first one. */
  revision: number;
}

interface Session {
  readonly lease: EtcdLease;
  /** No write under way uses them. */
  readonly free: Mark[];
  count: number;
}

/** The answer to a write. If it was lost, only the revision of the write is known. */
export interface MarkedAnswer {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly responses: readonly Partial<Received<'ResponseOp'>>[] | undefined;
}

export class Marks {
  readonly #connection: Connection;
  readonly #space: KeySpace;
  #session: Session | undefined;
  /** Resolves when the first request for a lease has ended, even if it failed. */
  #opening: Promise<void> | undefined;

  constructor(connection: Connection, space: KeySpace) {
    this.#connection = connection;
    this.#space = space;
  }

  /** Does a transaction once. Rejects as `Connection.call` does; the error can be settled. */
  async write(
    { compare, success, failure }: EtcdTransaction,
    call: CheckedCall,
  ): Promise<MarkedAnswer> {
    const mark = await this.#take(call);
    const marked: MarkedRequest = { isInDoubt: false, settle: () => this.#settle(mark) };
    const request = {
      compare: [revisionIs(mark.key, mark.revision), ...compare],
      success: [...success, { put: { key: mark.key, lease: mark.session.lease.id } }],
      failure: [{ range: { key: mark.key } }, ...failure],
    };
    let answer: Received<'TxnResponse'>;
    try {
      answer = await this.#connection.call('txn', request, call, marked);
    } catch (error) {
      if (!isRaftError(error) || error.details.outcome !== 'rejected') throw error;
      if (!(await this.#hasEnded(mark, error))) {
        mark.session.free.push(mark);
        throw error;
      }
      return await this.write({ compare, success, failure }, call);
    }
    const { succeeded, responses } = answer;
    const revision = answer.header?.revision ?? 0;
    if (succeeded || !marked.isInDoubt) {
      if (succeeded) mark.revision = revision;
      mark.session.free.push(mark);
      return { succeeded, revision, responses: succeeded ? responses : responses.slice(1) };
    }
    // Either a condition fails, or an earlier attempt was done.
    const settled = await this.#settle(mark);
    if (settled.revision === undefined)
      return { succeeded, revision, responses: responses.slice(1) };
    return { succeeded: true, revision: settled.revision, responses: undefined };
  }

  async close(): Promise<void> {
    await this.#session?.lease.close();
  }

  async #take(call: CheckedCall): Promise<Mark> {
    const session = this.#session ?? (await this.#open(call));
    const mark = session.free.pop();
    if (mark) return mark;
    session.count += 1;
    const key = this.#space.ownKey(`${session.lease.id}/${session.count}`);
    return { key, session, revision: 0 };
  }

  /**
   * The first write requests the lease. That request may fail or hang, because it has the signal
   * and time limit of that write. So each other write waits for at most half of its own time limit.
   * If there is still no lease, it requests one. Unused leases expire.
   */
  async #open(call: CheckedCall): Promise<Session> {
    const until = this.#opening;
    if (until === undefined) {
      const granting = this.#grant(call);
      this.#opening = Promise.allSettled([granting]).then(() => {
        this.#opening = undefined;
      });
      return await granting;
    }
    const { signal, timeoutMs } = call;
    const rest = this.#connection.restOf(call);
    await sleep(this.#connection.clock, timeoutMs / 2, signal ? { signal, until } : { until });
    return this.#session ?? (await this.#grant(rest()));
  }

  async #grant(call: CheckedCall): Promise<Session> {
    const grant = await grantLease(this.#connection, { ...call, ttlMs: sessionTtlMs });
    if (this.#session) return this.#session;
    const lease = new EtcdLease(this.#connection, grant);
    // Writes that are under way may still use the lease. It may even live on.
    lease.signal.addEventListener('abort', () => {
      this.#session = undefined;
    });
    this.#session = { lease, free: [], count: 0 };
    return this.#session;
  }

  /** Whether a write was refused because the lease of its mark has ended. */
  async #hasEnded({ session: { lease } }: Mark, error: RaftError): Promise<boolean> {
    if (!isAbout(error, etcdText.leaseNotFound)) return false;
    const call = { timeoutMs: settleTimeoutMs, signal: undefined, node: undefined };
    const { ttl } = await this.#connection.call('leaseTimeToLive', { id: lease.id }, call);
    if (ttl > 0) return false;
    await lease.close();
    return true;
  }

  async #settle(mark: Mark): Promise<Settled> {
    const call = { timeoutMs: settleTimeoutMs, signal: undefined, node: undefined };
    const { key, session } = mark;
    const request = {
      compare: [revisionIs(mark.key, mark.revision)],
      success: [{ put: { key, value: claim, lease: session.lease.id } }],
      failure: [{ range: { key } }],
    };
    const { succeeded, responses } = await this.#connection
      .call('txn', request, call)
      .catch((error) => {
        if (isAbout(error, etcdText.leaseNotFound)) throw forgotten(error);
        throw inDoubt(error, () => this.#settle(mark));
      });
    if (succeeded) return { done: false, revision: undefined };
    const found = responses[0]?.range?.kvs[0];
    if (found === undefined) throw forgotten();
    const isClaimed = claim.equals(found.value);
    return { done: !isClaimed, revision: isClaimed ? undefined : found.modRevision };
  }
}

function forgotten(cause?: unknown): RaftError {
  const message = 'the outcome stays unknown: the marks of this client have ended';
  const details = { outcome: 'unknown' } as const;
  return new RaftError('RAFT_SESSION_EXPIRED', message, { cause, details });
}
