/**
 * One commit of a writer: the next steps of the calls that wait. It first reads the records that it
 * will replace, because its conditions and results need them.
 */
import assert from 'node:assert';
import type { Atomic, ExpiryOptions } from '../../../api/store.js';
import { isSweeping } from '../capacity/sweep.js';
import { payloadOf, recordOf, type StoredRecord } from '../format/record.js';
import { type CacheSpace, requestBytesOf } from '../format/space.js';
import { UsageCounters } from '../format/usage-counters.js';
import type { Step } from './steps.js';

/** The steps of one call. */
export interface Task {
  readonly steps: readonly Step[];
  /** How many of them are committed. */
  done: number;
  /** Results: whether a condition has failed, and what the last step has replaced or removed. */
  isRefused: boolean;
  replaced: StoredRecord | undefined;
}

/** What a key has. It has a revision if the commit must check it. */
interface Slot {
  record?: StoredRecord | undefined;
  revision?: number;
  write?: ExpiryOptions | 'delete';
  isChecked?: true;
  /** A tag that the running sweep may delete, unless it is written again. */
  isAtRisk?: boolean;
}

export class Batch<T extends Task> {
  /** Each task with the number of its steps that will be done afterwards. */
  readonly tasks: Map<T, number> = new Map();
  /** The most that its records take, and after `write` what they do take. */
  neededBytes = 0;
  spentBytes = 0;
  readonly #space: CacheSpace;
  readonly #bytesMax: number;
  readonly #slots = new Map<string, Slot>();
  readonly #tags = new Set<string>();
  #requestBytes = 0;

  constructor(space: CacheSpace, capacity: number) {
    this.#space = space;
    this.#bytesMax = capacity / 8;
  }

  /** Takes the steps of a task. Only the first task may be split. False if the batch is full. */
  add(task: T): boolean {
    const rest = task.steps.slice(task.done);
    const bytes = rest.reduce((sum, step) => sum + step.bytes, 0);
    const isTooMuch = bytes > 0 && this.neededBytes + bytes > this.#bytesMax;
    if (this.tasks.size > 0 && (isTooMuch || !this.#fits(rest))) return false;
    for (const [at, step] of rest.entries()) {
      if (at > 0 && !this.#fits([step])) return false;
      this.neededBytes += step.bytes;
      this.#requestBytes += step.bytes + requestBytesOf(step.key);
      if (step.condition) this.#slots.set(step.key, { revision: 0 });
      else if (!this.#slots.has(step.key)) this.#slots.set(step.key, {});
      if (step.kind === 'tag') this.#tags.add(step.key);
      this.tasks.set(task, task.done + at + 1);
    }
    return true;
  }

  /** Resolves to the present epoch. */
  async read(): Promise<number> {
    const [space, slots] = [this.#space, [...this.#slots]];
    const plain = slots.filter(([, slot]) => slot.revision === undefined);
    const [head, records] = await Promise.all([
      this.#tags.size > 0 ? UsageCounters.read(space) : space.versioned(space.keys.epoch),
      space.records(plain.map(([key]) => key)),
      ...slots
        .filter(([, slot]) => slot.revision !== undefined)
        .map(async ([key, slot]) => Object.assign(slot, await space.versioned(key))),
    ]);
    for (const [at, [, slot]] of plain.entries()) slot.record = records[at];
    if (!(head instanceof UsageCounters)) return head.revision;
    if (isSweeping(head)) await Promise.all([...this.#tags].map((key) => this.#readTag(key, head)));
    return head.epoch;
  }

  /** After `read`. `epoch` is that of its room. `undefined` if there is nothing to write. */
  write(epoch: number): Atomic | undefined {
    const space = this.#space;
    for (const [task, end] of this.tasks) {
      task.isRefused = false;
      for (let at = task.done; at < end && !task.isRefused; at += 1) {
        this.#apply(task, task.steps[at] as Step);
      }
    }
    assert(this.spentBytes <= this.neededBytes, 'a batch spends only the room that it has taken');
    let write: Atomic | undefined;
    for (const [key, { record, revision = 0, write: how, isChecked }] of this.#slots) {
      if (how === undefined) continue;
      write ??= space.store.atomic();
      if (isChecked) write.check({ key, revision });
      if (how === 'delete') write.delete(key);
      else write.set(key, space.toValue(record as StoredRecord), how);
    }
    if (this.spentBytes > 0) write?.check({ key: space.keys.epoch, revision: epoch });
    return write;
  }

  async #readTag(key: string, { epoch }: UsageCounters): Promise<void> {
    if (this.#slots.get(key)?.record === undefined) return;
    const tag = await this.#space.versioned(key);
    this.#slots.set(key, { ...tag, isAtRisk: tag.revision < epoch });
  }

  /** One check is that of the epoch. */
  #fits(steps: readonly Step[]): boolean {
    const { traits, batchBytesMax } = this.#space;
    const bytes = steps.reduce(
      (sum, step) => sum + step.bytes + requestBytesOf(step.key),
      this.#requestBytes,
    );
    return this.#slots.size + steps.length < traits.operationsMax && bytes <= batchBytesMax;
  }

  #apply(task: Task, step: Step): void {
    const slot = this.#slots.get(step.key) as Slot;
    const { record } = slot;
    task.isRefused = step.condition?.(record) === false;
    if (step.kind === 'tag') step.token = payloadOf(record ?? recordOf(step.content())) as string;
    const tag = step.kind === 'tag' ? record : undefined;
    if (task.isRefused || (tag && (slot.write || !slot.isAtRisk))) return;
    // An earlier step of this commit makes the check needless.
    if ((step.condition || step.kind === 'tag') && slot.write === undefined) slot.isChecked = true;
    task.replaced = record;
    slot.record = step.kind === 'remove' ? undefined : (tag ?? recordOf(step.content()));
    slot.write = step.kind === 'remove' ? 'delete' : (step.expiry ?? {});
    this.spentBytes += step.bytes;
  }
}
