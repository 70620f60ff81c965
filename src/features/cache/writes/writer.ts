/**
 * The write queue of a cache handle (the result of one `openCache` call). It batches calls into
 * atomic commits.
 *
 * Each call is a list of _steps_ that write or delete one key each. One commit is in flight at a
 * time, and the calls that arrive meanwhile share the next one. Before a commit, the writer
 * reserves space from the `SpaceAllocator`, which may have to wait for eviction. A commit that
 * conflicts with another writer, or whose reservation was cancelled by an eviction pass (a new
 * _epoch_), is retried.
 *
 * Calls are applied in order, with one exception: a removal may overtake writes to other keys that
 * are waiting for space.
 *
 *     idle <──> gathering ──> preparing (reserve space, read) <──> committing
 *                   ^──────────────┴──────────────────────────────────┘
 */

import assert from 'node:assert';
import { isRaftError } from '../../../base/errors.ts';
import { allSettled } from '../../../base/runtime/promises.ts';
import { failureOf } from '../../../for-features.ts';
import { backOff, overloadedError } from '../backoff.ts';
import type { Reservation, SpaceAllocator } from '../capacity/space-allocator.ts';
import { linksOf } from '../format/record.ts';
import type { CacheSpace } from '../format/space.ts';
import { Batch, type Task } from './batch.ts';
import { removeStep, type Step } from './steps.ts';

export type WriteResult = Pick<Task, 'hasFailedCondition' | 'replaced'> & {
  /**
   * True if the cache had no space for the value. The write was then replaced by a removal of its
   * key, under the same condition if it had one.
   */
  readonly isTooLarge: boolean;
};

interface Call extends Task {
  /** Empty for `clear`, which is committed separately. */
  steps: readonly Step[];
  isTooLarge: boolean;
  /** The total size of the call's records. 0 for a removal. */
  readonly bytes: number;
  /** Throws if the caller is no longer waiting, in which case the remaining steps are skipped. */
  readonly check: (() => void) | undefined;
  readonly resolve: (written: WriteResult | Promise<WriteResult>) => void;
  readonly reject: (error: unknown) => void;
}

/** The allowed state transitions. */
const transitions = {
  idle: ['gathering'],
  gathering: ['idle', 'preparing'],
  preparing: ['committing', 'gathering'],
  committing: ['gathering', 'preparing'],
};

/** The estimated memory of a queued call, in addition to its records. */
const callOverheadBytes = 400;

export class Writer {
  /** The number of calls completed so far. `StoreWaits` reads this to detect progress. */
  completed = 0;
  readonly #space: CacheSpace;
  readonly #allocator: SpaceAllocator;
  readonly #waiting: { bytes: number };
  readonly #calls = new Set<Call>();
  /** The queued calls that need no space. */
  readonly #removals = new Set<Call>();
  #onRemoval: (() => void) | undefined;
  #state: keyof typeof transitions = 'idle';

  /** `waiting` counts the bytes of queued calls, and is shared by both writers of a handle. */
  constructor(space: CacheSpace, allocator: SpaceAllocator, waiting: { bytes: number }) {
    this.#space = space;
    this.#allocator = allocator;
    this.#waiting = waiting;
  }

  /**
   * Queues a call, and resolves once its steps are committed or one of their conditions fails.
   * Rejects with `RAFT_OVERLOADED` if the queue is full.
   */
  write(steps: readonly Step[], check?: () => void): Promise<WriteResult> {
    return new Promise((resolve, reject) => {
      const bytes = steps.reduce((sum, step) => sum + step.bytes, 0);
      // Removals have a higher limit, so a burst of writes cannot block an invalidation.
      const bytesMax = (bytes > 0 ? 1 : 2) * this.#space.limits.waitingBytesMax;
      if (this.#waiting.bytes + callOverheadBytes + bytes > bytesMax) {
        throw overloadedError(
          `Too many writes to this cache are pending (the limit is ${bytesMax} bytes), ` +
            'so this write was not applied. Await some of them before starting more.',
        );
      }
      this.#waiting.bytes += callOverheadBytes + bytes;
      const call: Call = {
        steps,
        bytes,
        check,
        resolve,
        reject,
        done: 0,
        hasFailedCondition: false,
        replaced: undefined,
        isTooLarge: false,
      };
      this.#calls.add(call);
      if (bytes === 0) {
        this.#removals.add(call);
        this.#onRemoval?.();
      }
      if (this.#state === 'idle') void this.#run();
    });
  }

  clear(check?: () => void): Promise<unknown> {
    return this.write([], check);
  }

  #enter(state: keyof typeof transitions): void {
    assert(
      transitions[this.#state].includes(state),
      `The cache writer must not change state from '${this.#state}' to '${state}'. ` +
        'This is a bug in balsa. Please report it.',
    );
    this.#state = state;
  }

  async #run(): Promise<void> {
    for (let conflicts = 0; ;) {
      this.#enter('gathering');
      // Wait a few microtasks, so that callers resumed by the last commit can write again and join
      // this batch.
      for (let turn = 0; turn < 4; turn += 1) await undefined;
      if (!this.#space.late.isEmpty && this.#calls.size > 0) await this.#settleFailedWrites();
      const batch = this.#gather(this.#calls);
      const [first] = this.#calls;
      if (first === undefined) return this.#enter('idle');
      this.#enter('preparing');
      try {
        const outcome = await (first.steps.length > 0 ? this.#commit(batch) : this.#clear(first));
        conflicts = outcome === 'conflict' ? conflicts + 1 : 0;
        await backOff(this.#space, conflicts);
      } catch (error) {
        conflicts = 0;
        this.#fail(error, batch, this.#calls);
      }
    }
  }

  /**
   * Waits until no failed write can still be applied. A removal could otherwise find nothing to
   * remove, and the value would arrive afterwards.
   */
  async #settleFailedWrites(): Promise<void> {
    try {
      await this.#space.late.settled();
    } catch (error) {
      for (const call of this.#calls) this.#dequeue(call).reject(error);
    }
  }

  #gather(calls: Iterable<Call>): Batch<Call> {
    const batch = new Batch<Call>(this.#space, this.#allocator.capacity);
    for (const call of calls) {
      try {
        call.check?.();
        if (call.steps.length === 0 || !batch.add(call)) break;
      } catch (reason) {
        this.#dequeue(call).reject(failureOf(reason, 'rejected'));
      }
    }
    return batch;
  }

  async #commit(batch: Batch<Call>): Promise<'done' | 'conflict' | 'no room'> {
    const [allocator, { neededBytes, tasks }] = [this.#allocator, batch];
    const [first] = tasks.keys();
    assert(
      first,
      'A batch of cache writes must not be empty. This is a bug in balsa. Please report it.',
    );
    const [entryBytes, hasCapacity] = [
      first.isTooLarge ? 0 : first.bytes,
      allocator.hasReserved(neededBytes),
    ];
    const reserving = allocator.reserve(batch, entryBytes);
    if (!hasCapacity) await this.#commitRemovalsWhileWaiting(reserving, batch);
    using reservation = await reserving;
    if (reservation === undefined) {
      // Either the first entry is too large, or the capacity has shrunk and the next batch will be
      // smaller.
      if (allocator.isTooLarge(entryBytes)) convertToRemoval(first);
      return 'no room';
    }
    return await this.#send(batch, reservation);
  }

  async #send(batch: Batch<Call>, { epoch, settle }: Reservation): Promise<'done' | 'conflict'> {
    const [allocator, { neededBytes, tasks }] = [this.#allocator, batch];
    if ((await batch.read()) !== epoch && neededBytes > 0) {
      allocator.onEpochEnded(epoch);
      return 'conflict';
    }
    const write = batch.write(epoch);
    this.#enter('committing');
    const result = (await write?.commit()) ?? { succeeded: true, revision: 0 };
    settle(result);
    if (!result.succeeded) return 'conflict';
    for (const [call, done] of tasks) {
      call.done = done;
      if (!call.hasFailedCondition && done < call.steps.length) continue;
      this.completed += 1;
      this.#dequeue(call).resolve(this.#cleanUpChunks(call));
    }
    return 'done';
  }

  /** Commits removals for as long as the batch `waiting` is blocked on its space reservation. */
  async #commitRemovalsWhileWaiting(
    reserving: Promise<unknown>,
    waiting: Batch<Call>,
  ): Promise<void> {
    let isReserved = false;
    const onReserved = (): void => {
      isReserved = true;
      this.#onRemoval?.();
    };
    reserving.then(onReserved, onReserved);
    while (!isReserved) {
      const batch = this.#gather(this.#overtakingRemovals());
      if (batch.tasks.size === 0) {
        await new Promise<void>((resolve) => {
          this.#onRemoval = resolve;
        });
        continue;
      }
      await this.#commit(batch).catch((error) => this.#fail(error, batch, batch.tasks.keys()));
      if (this.#state === 'committing') this.#enter('preparing');
    }
    for (const call of waiting.tasks.keys()) if (!this.#calls.has(call)) waiting.tasks.delete(call);
  }

  /**
   * Yields the removals that can safely overtake: those that share no key with an earlier call that
   * has to wait.
   */
  *#overtakingRemovals(): Generator<Call> {
    const free = new Set([...this.#removals].flatMap(({ steps }) => steps.map(({ key }) => key)));
    for (const call of this.#calls) {
      if (free.size === 0) return;
      if (call.bytes === 0 && call.steps.every(({ key }) => free.has(key))) yield call;
      else for (const { key } of call.steps) free.delete(key);
    }
  }

  async #clear(call: Call): Promise<'done'> {
    const { store, keys } = this.#space;
    this.#enter('committing');
    try {
      await store.delete({ prefix: keys.prefix });
      this.#dequeue(call).resolve(call);
    } catch (error) {
      this.#space.late.add(error);
      this.#dequeue(call).reject(error);
    }
    return 'done';
  }

  /**
   * Cleans up after a call that wrote or replaced a large value: deletes the pin that protected the
   * new chunks, and any chunks that are no longer needed. If this fails, eviction deletes them
   * later.
   */
  #cleanUpChunks(call: Call): WriteResult | Promise<WriteResult> {
    const { store, keys } = this.#space;
    const pin = call.steps.find(({ kind }) => kind === 'pin')?.key;
    const old = call.replaced && linksOf(call.replaced).chunks;
    if (!pin && !old) return call;
    const deletes = [
      pin && store.delete(call.hasFailedCondition ? { prefix: pin } : pin),
      old && !call.hasFailedCondition && store.delete({ prefix: keys.chunk(old.token, '') }),
    ];
    return allSettled(deletes).then(() => call);
  }

  /**
   * Rejects the calls that an error affects, or all `calls` if it is not specific to some. A full
   * store still accepts removals, and an expired lease affects only the writes that use a lease
   * (load locks).
   */
  #fail(error: unknown, { tasks }: Batch<Call>, calls: Iterable<Call>): void {
    if (this.#state === 'committing') this.#space.late.add(error);
    const waiting = [...calls];
    const affected = waiting.filter((call) => call.steps.some((step) => affectsStep(error, step)));
    const unsent = failureOf(error, 'rejected');
    for (const call of affected.length > 0 ? affected : waiting) {
      const isSent = this.#state === 'committing' && tasks.get(call) === call.steps.length;
      this.#dequeue(call).reject(isSent ? error : unsent);
    }
  }

  #dequeue(call: Call): Call {
    assert(
      this.#calls.delete(call),
      'A cache write must not finish twice. This is a bug in balsa. Please report it.',
    );
    this.#removals.delete(call);
    this.#waiting.bytes -= callOverheadBytes + call.bytes;
    return call;
  }
}

/** Turns a write that is too large into a removal, so that the key does not keep its old value. */
function convertToRemoval(call: Call): void {
  const { key, condition } = call.steps.at(-1) as Step;
  Object.assign(call, { steps: [removeStep(key, condition)], done: 0, isTooLarge: true });
}

function affectsStep(error: unknown, step: Step): boolean {
  if (step.kind === 'remove') return false;
  if (isRaftError(error, 'RAFT_LEASE_ENDED')) return step.expiry?.leaseId !== undefined;
  return isRaftError(error, 'RAFT_OVERLOADED');
}
