/**
 * A store in one Map: the simplest engine that keeps all promises of the interface.
 *
 * Each request is done in one turn of the event loop and answered in a later one, so the requests
 * of several callers overlap as they do on a cluster.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { step } from '../../src/client/atomic.js';
import { checkValue, codecs } from '../../src/client/codec.js';
import { isRange, keyBytes, spanOf, spanOfKey } from '../../src/client/key-range.js';
import type { CommitResult, Page, PageQuery, StoreOperation } from '../../src/client/operation.js';
import type * as api from '../../src/client/store.js';
import type { Key, KeyRange, Value } from '../../src/client/store.js';
import type { CheckedCall, ReadCall } from '../../src/client/verb-options.js';
import { StoreVerbs } from '../../src/client/verbs.js';
import { systemClock } from '../../src/clock.js';
import { type FailedOutcome, isRaftError, RaftError, type Settled } from '../../src/errors.js';
import { checkOption, invalidOption, unknownNode, whole } from '../../src/options.js';
import { PlainHistory } from './plain-history.js';
import { PlainLease } from './plain-lease.js';
import { watchHistory } from './plain-watch.js';

/** The answer to a write with a shorter time limit is lost. */
const answerMs = 5;

const nodeId = 'n1';

export class PlainStore extends StoreVerbs {
  readonly #history: PlainHistory;
  readonly #leases = new Set<PlainLease>();

  /** Clients of one store share its history. */
  constructor(history: PlainHistory = new PlainHistory(codecs.balsa)) {
    super({
      clock: systemClock,
      codec: history.codec,
      requestTimeoutMs: 5_000,
      keyBytesMax: 1_024,
      operationsMax: 1_024,
    });
    this.#history = history;
  }

  async get<T = Value>(key: Key, options?: api.ReadOptions): Promise<T | undefined> {
    return (await this.entry<T>(key, options))?.value;
  }

  peek<T = Value>(key: Key): T | undefined {
    this.closing.signal.throwIfAborted();
    const [found] = this.#history.read(spanOfKey(keyBytes(key)));
    return found && (this.#history.entryOf(found).value as T);
  }

  async set(key: Key, value: Value, options?: api.SetOptions): Promise<api.SetResult> {
    const call = checkOption(this.common.options.set, '', options);
    const { ttlMs, leaseId, ifRevision } = call;
    const bytes = keyBytes(key);
    const set = { kind: 'set', key: bytes, value: this.#encode(value), ttlMs, leaseId } as const;
    return withEntry(await this.commit([...checkOf(bytes, ifRevision), set], call));
  }

  async delete(target: Key | KeyRange, options?: api.DeleteOptions): Promise<api.DeleteResult> {
    const call = checkOption(this.common.options.delete, '', options);
    const { ifRevision } = call;
    if (ifRevision !== undefined && isRange(target)) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = spanOf(target);
    return await this.#write(call, () => {
      const found = this.#history.read(span).length;
      const remove = { kind: 'delete', span } as const;
      const result = this.#history.commit([...checkOf(span.start, ifRevision), remove]);
      const deleted = result.succeeded ? found : 0;
      return { ...withEntry(result), deleted, existed: deleted > 0 };
    });
  }

  async increment(key: Key, by?: number, options?: api.CallOptions): Promise<number> {
    const call = checkOption(this.common.options.call, '', options);
    const bytes = keyBytes(key);
    const add = { kind: 'increment', key: bytes, by: checkOption(step, 'by', by) } as const;
    const { sum } = await this.#write(call, () => {
      const result = this.#history.commit([add]);
      return { ...result, sum: this.peek<number>(bytes) };
    });
    return sum ?? 0;
  }

  async cas(
    key: Key,
    expected: Value | undefined,
    value: Value | undefined,
    options?: api.CallOptions,
  ): Promise<api.CasResult> {
    const call = checkOption(this.common.options.call, '', options);
    const span = spanOfKey(keyBytes(key));
    const wanted = expected === undefined ? undefined : this.#encode(expected);
    const write: StoreOperation =
      value === undefined
        ? { kind: 'delete', span }
        : {
            kind: 'set',
            key: span.start,
            value: this.#encode(value),
            ttlMs: undefined,
            leaseId: undefined,
          };
    return await this.#write(call, () => {
      const [found] = this.#history.read(span);
      const isEqual = found?.value && wanted && Buffer.compare(found.value, wanted) === 0;
      const isExpected = isEqual ?? found === wanted;
      // No key has this revision.
      const revision = isExpected ? (found?.revision ?? 0) : -1;
      return withEntry(this.#history.commit([...checkOf(span.start, revision), write]));
    });
  }

  watch<T = Value>(
    target: Key | KeyRange,
    options?: api.WatchOptions,
  ): AsyncIterableIterator<api.RevisionChanges<T>> {
    const changes = watchHistory(this.#history, this.closing.signal, () => {
      const { since, node, signal } = checkOption(this.common.options.watch, '', options);
      if (node !== undefined && node !== nodeId) throw unknownNode(node, [nodeId]);
      return { span: spanOf(target), since, signal };
    });
    return changes as AsyncIterableIterator<api.RevisionChanges<T>>;
  }

  async lease(options?: api.LeaseOptions): Promise<api.Lease> {
    const call = checkOption(this.common.options.lease, '', options);
    const leaseId = await this.#ask(call, () => this.#history.openLease());
    const lease = new PlainLease(leaseId, call.ttlMs, async () => {
      this.#leases.delete(lease);
      this.#history.endLease(leaseId);
    });
    this.#leases.add(lease);
    return lease;
  }

  async compact(revision: number, options?: api.CallOptions): Promise<void> {
    const call = checkOption(this.common.options.call, '', options);
    const checked = checkOption(whole({ min: 1 }), 'revision', revision);
    await this.#ask(call, () => this.#history.compact(checked));
  }

  async close(): Promise<void> {
    this.closing.abort(stopped('rejected'));
    for (const lease of this.#leases) await lease.close();
  }

  protected override readPage(query: PageQuery, call: ReadCall): Promise<Page> {
    return this.#ask(call, () => {
      const { limit, isReverse, revision, what } = query;
      const found = this.#history.read(query, revision);
      if (isReverse) found.reverse();
      const entries = found.slice(0, limit).map((change) => this.#history.entryOf(change));
      return {
        revision: revision || this.#history.revision,
        entries: what === 'count' ? [] : entries,
        hasMore: found.length > limit,
        count: found.length,
      };
    });
  }

  protected override commit(
    operations: readonly StoreOperation[],
    call: CheckedCall,
  ): Promise<CommitResult> {
    return this.#write(call, () => this.#history.commit(operations));
  }

  #encode(value: Value): Uint8Array {
    checkValue(value);
    return this.common.codec.encode(value);
  }

  /** A request and its answer. */
  async #ask<T>({ signal, node }: CheckedCall, act: () => T): Promise<T> {
    if (node !== undefined && node !== nodeId) throw unknownNode(node, [nodeId]);
    const throwIfOver = (): void => {
      this.closing.signal.throwIfAborted();
      signal?.throwIfAborted();
    };
    throwIfOver();
    await nextTurn();
    throwIfOver();
    const result = act();
    await nextTurn();
    throwIfOver();
    return result;
  }

  async #write<T extends api.WriteResult>(call: CheckedCall, act: () => T): Promise<T> {
    let done: T | undefined;
    const settle = async (): Promise<Settled> => {
      return { done: done?.succeeded ?? false, revision: done?.revision };
    };
    try {
      const result = await this.#ask(call, () => {
        done = act();
        return done;
      });
      if (call.timeoutMs >= answerMs) return result;
      throw new RaftError('RAFT_TIMEOUT', 'the answer was lost', {
        details: { outcome: 'unknown' },
        settle,
      });
    } catch (error) {
      if (!done || !isRaftError(error, 'RAFT_STOPPED')) throw error;
      throw stopped('unknown', settle);
    }
  }
}

function stopped(outcome: FailedOutcome, settle?: () => Promise<Settled>): RaftError {
  return new RaftError('RAFT_STOPPED', 'the store is closed', { details: { outcome }, settle });
}

function checkOf(key: Uint8Array, revision: number | undefined): StoreOperation[] {
  return revision === undefined ? [] : [{ kind: 'check', key, revision }];
}

/** The result for one key instead of several. */
function withEntry({ entries, ...result }: CommitResult): api.SetResult {
  const entry = entries?.[0];
  return entry ? { ...result, entry } : result;
}
