/**
 * A fair lock, made of a lease and a key. It is etcd's recipe, so it excludes `etcdctl lock`, too:
 *
 *     report/694d5a1f3c8e0a07   the oldest key has the lock; its creation is the token
 *     report/694d5a1f3c8e0a12   waits until the key before it is deleted
 *     report/694d5a1f3c8e0a2b   waits for the second one
 *
 * Each key hangs on the lease of its owner. So a lock that nobody releases ends with that lease.
 */
import type { Clock } from '../clock.js';
import { isRaftError, RaftError } from '../errors.js';
import { checkOption, text } from '../options.js';
import { Ending } from './ending.js';
import { keyBytes, spanOfKey, spanOfRange } from './key-range.js';
import type { CommitResult, KeySpan, StoreOperation } from './operation.js';
import { oneEntry, pagesOf, type ReadPage } from './pages.js';
import { leaseEnded } from './refusal.js';
import type { Lease, LeaseOptions, Lock, Store } from './store.js';
import type { CheckedCall, VerbOptions } from './verb-options.js';
import { failureOf } from './write-outcome.js';

/** What the lock needs of its store. */
export interface LockEngine {
  readonly clock: Clock;
  /** Aborted when the store is closed. */
  readonly closing: AbortSignal;
  readonly keyBytesMax: number;
  readonly options: VerbOptions;
  readonly readPage: ReadPage;
  readonly commit: (
    operations: readonly StoreOperation[],
    call: CheckedCall,
  ) => Promise<CommitResult>;
  readonly lease: Store['lease'];
  readonly watch: Store['watch'];
}

const lockName = text('the name of a lock');

export async function takeLock(
  engine: LockEngine,
  name: string,
  options?: LeaseOptions,
): Promise<Lock> {
  try {
    return await waitInLine(engine, name, options);
  } catch (error) {
    // One of its writes may have been done. But the caller has no lock, and never gets this one.
    throw failureOf(error, 'rejected');
  }
}

async function waitInLine(engine: LockEngine, name: string, options?: LeaseOptions): Promise<Lock> {
  const call = checkOption(engine.options.lease, '', options);
  const prefix = `${checkOption(lockName, 'name', name)}/`;
  const span = spanOfRange({ prefix }, engine);
  const startMs = engine.clock.nowMs();
  const lease = await engine.lease(options);
  const spentMs = engine.clock.nowMs() - startMs;
  const ending = new Ending({
    clock: engine.clock,
    signals: [call.signal, engine.closing, lease.signal],
    timeoutMs: options?.timeoutMs && Math.max(0, options.timeoutMs - spentMs),
    late: () => notFree(name, call.timeoutMs),
  });
  const waiting = { ...call, signal: ending.signal };
  try {
    const key = keyBytes(prefix + lease.id, engine);
    const set = { kind: 'set', key, value: new Uint8Array(0), leaseId: lease.id } as const;
    const { revision } = await engine.commit([{ ...set, ttlMs: undefined }], waiting);
    for (;;) {
      const { before, isInLine } = await lookAtLine(engine, span, revision, waiting);
      // If our key is gone, the next waiter takes the lock. We must not take it, too.
      if (!isInLine) throw leaseEnded(lease.id);
      if (before === undefined) break;
      await isGone(engine, before, waiting);
    }
    // Somebody may delete the key by hand. Then the lock is lost, and the lease ends, too. The
    // other way round, the end of the lease or of the store ends this wait.
    const mine = { key: prefix + lease.id, createRevision: revision, seenAt: revision };
    isGone(engine, mine, { ...call, signal: lease.signal })
      .then(() => lease.close())
      .catch(() => undefined);
    return new HeldLock(name, revision, lease);
  } catch (error) {
    // The key goes with its lease. If nobody can be asked now, both end by themselves.
    lease.close().catch(() => undefined);
    throw error;
  } finally {
    ending[Symbol.dispose]();
  }
}

class HeldLock implements Lock {
  readonly name: string;
  readonly token: number;
  readonly #lease: Lease;

  constructor(name: string, token: number, lease: Lease) {
    this.name = name;
    this.token = token;
    this.#lease = lease;
  }

  get signal(): AbortSignal {
    return this.#lease.signal;
  }

  release(): Promise<void> {
    return this.#lease.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/** The key of a holder, or of somebody who waits. */
interface Place {
  readonly key: string;
  readonly createRevision: number;
  /** The revision at which it was there. */
  readonly seenAt: number;
}

/** Whether the key of `token` is still there, and the newest older key: the one to wait for. */
async function lookAtLine(
  { readPage }: LockEngine,
  span: KeySpan,
  token: number,
  call: CheckedCall,
): Promise<{ readonly before: Place | undefined; readonly isInLine: boolean }> {
  const all = { limit: Number.MAX_SAFE_INTEGER, reverse: false, revision: 0 } as const;
  const read = { ...call, ...all, consistency: 'linearizable' } as const;
  let last: Place | undefined;
  let isInLine = false;
  for await (const { entries, revision: seenAt } of pagesOf(readPage, span, read, 'keys')) {
    for (const { key, createRevision } of entries) {
      isInLine ||= createRevision === token;
      const isBefore = createRevision < token && createRevision > (last?.createRevision ?? 0);
      if (isBefore) last = { key, createRevision, seenAt };
    }
  }
  return { before: last, isInLine };
}

/** Waits until the key is deleted. */
async function isGone(
  engine: LockEngine,
  { key, createRevision, seenAt }: Place,
  call: CheckedCall & { readonly signal: AbortSignal },
): Promise<void> {
  const { signal } = call;
  for (let since = seenAt; ; ) {
    try {
      for await (const { changes } of engine.watch(key, { since, signal })) {
        if (changes.some(({ type }) => type === 'delete')) return;
      }
    } catch (error) {
      // The history was shortened before the watch has seen it.
      if (!isRaftError(error, 'RAFT_COMPACTED')) throw error;
    }
    const query = oneEntry(spanOfKey(keyBytes(key, engine)), 0);
    const page = await engine.readPage(query, { ...call, consistency: 'linearizable' });
    if (page.entries[0]?.createRevision !== createRevision) return;
    since = page.revision;
  }
}

function notFree(name: string, timeoutMs: number): RaftError {
  return new RaftError('RAFT_TIMEOUT', `lock '${name}' was not free within ${timeoutMs} ms`, {
    details: { outcome: 'rejected', timeoutMs },
  });
}
