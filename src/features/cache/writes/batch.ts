/**
 * Combines the pending writes of several cache calls into one atomic commit.
 *
 * Each call is a `Task` made of _steps_, and each step writes or deletes one key. The cache's
 * `Writer` uses a batch in three phases:
 *
 * 1. `add` collects steps until the batch reaches its size limit.
 * 2. `read` fetches the records that the steps will replace, which their conditions and results
 *    need.
 * 3. `write` applies the steps in memory and builds the commit, with revision checks for the keys
 *    that a condition or tag depended on.
 *
 * A commit that uses reserved space also checks the cache's _epoch_. Each eviction pass begins a
 * new epoch, which cancels earlier reservations. A commit may also carry the `Eviction` that frees
 * the space for it.
 */
import assert from 'node:assert';
import type { Atomic } from '../../../for-features.ts';
import { isEvictionRunning } from '../capacity/eviction-pass.ts';
import type { Eviction, WrittenRecord } from '../capacity/inventory.ts';
import type { SpaceRequest } from '../capacity/space-allocator.ts';
import { payloadOf, recordOf, type StoredRecord } from '../format/record.ts';
import { type CacheSpace, requestBytesOf } from '../format/space.ts';
import { UsageCounters } from '../format/usage-counters.ts';
import { removeStep, type Step } from './steps.ts';

/** The steps of one cache call, with its progress and results. */
export interface Task {
  readonly steps: readonly Step[];
  /** The number of steps that have been committed. */
  done: number;
  /** Result: whether a step's condition failed. */
  hasFailedCondition: boolean;
  /** Result: the record that the last applied step replaced or removed. */
  replaced: StoredRecord | undefined;
}

/** The batch's view of one key. `revision` is set if the commit may have to check it. */
interface KeyState {
  readonly key: string;
  record: StoredRecord | undefined;
  revision: number | undefined;
  /** The last step that changes the key. */
  write: Step | undefined;
  isChecked: boolean;
  /**
   * Set for a tag that the running eviction pass may delete as unused. Rewriting the tag makes that
   * delete fail its revision check.
   */
  needsRewrite: boolean;
}

/**
 * The steps of one commit. Its size is limited by the store and to an eighth of the cache's
 * capacity, which only the first task may exceed.
 */
export class Batch<T extends Task> implements SpaceRequest {
  /** Maps each task to the number of its steps that will be done once this batch commits. */
  readonly tasks: Map<T, number> = new Map();
  /** The space to reserve for the batch: an upper bound on the size of its records. */
  neededBytes = 0;
  /** The space that the commit actually uses. Set by `write`. */
  spentBytes = 0;
  readonly tagKeys: Set<string> = new Set();
  readonly #space: CacheSpace;
  readonly #bytesMax: number;
  readonly #slots = new Map<string, KeyState>();
  #requestBytes = 0;
  /** The eviction that the commit carries, which frees the space for it. */
  #eviction: Eviction | undefined;

  constructor(space: CacheSpace, capacity: number) {
    this.#space = space;
    this.#bytesMax = capacity / 8;
  }

  /**
   * Adds the remaining steps of a task. Only the first task may be split across batches. Returns
   * false if the batch is full.
   */
  add(task: T): boolean {
    const rest = task.done === 0 ? task.steps : task.steps.slice(task.done);
    const bytes = rest.reduce((sum, step) => sum + step.bytes, 0);
    const isTooMuch = bytes > 0 && this.neededBytes + bytes > this.#bytesMax;
    if (this.tasks.size > 0 && (isTooMuch || !this.#fits(rest))) return false;
    for (let at = 0; at < rest.length; at += 1) {
      const step = rest[at] as Step;
      if (at > 0 && !this.#fits([step])) return false;
      this.neededBytes += step.bytes;
      this.#requestBytes += step.bytes + requestBytesOf(step.key);
      const slot = this.#slotOf(step.key);
      // Revision 0 is a placeholder, which makes `read` fetch the key's revision too.
      if (step.condition) slot.revision = 0;
      if (step.kind === 'tag') this.tagKeys.add(step.key);
      this.tasks.set(task, task.done + at + 1);
    }
    return true;
  }

  has(key: string): boolean {
    return this.#slots.has(key);
  }

  carry(eviction: Eviction): boolean {
    const { keys } = this.#space;
    const all = [keys.epoch, keys.taken, keys.eviction, ...eviction.victims.map(({ key }) => key)];
    if (this.#fits(all.map((key) => removeStep(key)))) this.#eviction = eviction;
    return this.#eviction !== undefined;
  }

  /** Reads the current record of every key in the batch. Resolves to the current epoch. */
  async read(): Promise<number> {
    const space = this.#space;
    const slots = [...this.#slots.values()];
    const plain = slots.filter(({ revision }) => revision === undefined);
    const versioned = slots.filter(({ revision }) => revision !== undefined);
    const [head, records, entries] = await Promise.all([
      this.tagKeys.size > 0 ? UsageCounters.read(space) : space.readVersioned(space.keys.epoch),
      space.readRecords(plain.map(({ key }) => key)),
      Promise.all(versioned.map(({ key }) => space.store.entry(key))),
    ]);
    plain.forEach((slot, at) => {
      slot.record = records[at];
    });
    versioned.forEach((slot, at) => {
      slot.record = space.fromValue(entries[at]?.value);
      slot.revision = entries[at]?.revision ?? 0;
    });
    if (!(head instanceof UsageCounters)) return head.revision;
    if (isEvictionRunning(head))
      await Promise.all([...this.tagKeys].map((key) => this.#readTag(key, head)));
    return head.epoch;
  }

  /**
   * Builds the commit, after `read`. `epoch` is the epoch in which the batch's space was reserved.
   * Returns `undefined` if there is nothing to write.
   */
  write(epoch: number): Atomic | undefined {
    const space = this.#space;
    for (const [task, end] of this.tasks) {
      task.hasFailedCondition = false;
      for (let at = task.done; at < end && !task.hasFailedCondition; at += 1) {
        this.#apply(task, task.steps[at] as Step);
      }
    }
    assert(
      this.spentBytes <= this.neededBytes,
      'A batch of cache writes must not use more space than it reserved. ' +
        'This is a bug in balsa. Please report it.',
    );
    let write: Atomic | undefined;
    for (const { key, record, revision = 0, write: step, isChecked } of this.#slots.values()) {
      if (step === undefined) continue;
      write ??= space.store.atomic();
      if (isChecked) write.check({ key, revision });
      if (step.kind === 'remove') write.delete(key);
      else write.set(key, space.toValue(record as StoredRecord), step.expiry);
    }
    if (this.spentBytes > 0) write?.check({ key: space.keys.epoch, revision: epoch });
    return this.#eviction?.addTo(write ?? space.store.atomic()) ?? write;
  }

  written(): WrittenRecord[] {
    const written: WrittenRecord[] = [];
    for (const { key, record, write, needsRewrite } of this.#slots.values()) {
      if (!record || !write || needsRewrite || this.#space.keys.letterOf(key) === 'c') continue;
      written.push({ key, record, bytes: write.bytes });
    }
    return written;
  }

  #slotOf(key: string): KeyState {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = {
        key,
        record: undefined,
        revision: undefined,
        write: undefined,
        isChecked: false,
        needsRewrite: false,
      };
      this.#slots.set(key, slot);
    }
    return slot;
  }

  async #readTag(key: string, { epoch }: UsageCounters): Promise<void> {
    const slot = this.#slotOf(key);
    if (slot.record === undefined) return;
    const tag = await this.#space.readVersioned(key);
    Object.assign(slot, tag, { needsRewrite: tag.revision < epoch });
  }

  /** Whether the steps still fit in one request. One operation is left over for the epoch check. */
  #fits(steps: readonly Step[]): boolean {
    const { traits, batchBytesMax } = this.#space;
    const bytes = steps.reduce(
      (sum, step) => sum + step.bytes + requestBytesOf(step.key),
      this.#requestBytes,
    );
    return this.#slots.size + steps.length < traits.operationsMax && bytes <= batchBytesMax;
  }

  /** Applies one step to the batch's view of its key. An existing tag keeps its token. */
  #apply(task: Task, step: Step): void {
    const slot = this.#slotOf(step.key);
    const { record } = slot;
    task.hasFailedCondition = step.condition?.(record) === false;
    if (step.kind === 'tag') step.token = payloadOf(record ?? recordOf(step.content())) as string;
    const tag = step.kind === 'tag' ? record : undefined;
    if (task.hasFailedCondition || (tag && (slot.write || !slot.needsRewrite))) return;
    // No check is needed if an earlier step in this commit already writes the key.
    if ((step.condition || step.kind === 'tag') && slot.write === undefined) slot.isChecked = true;
    task.replaced = record;
    slot.record = step.kind === 'remove' ? undefined : (tag ?? recordOf(step.content()));
    slot.write = step;
    this.spentBytes += step.bytes;
  }
}
