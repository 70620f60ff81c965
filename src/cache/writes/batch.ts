/**
 * One commit of a writer: the next steps of the calls that wait.
 *
 * It pays for its records from the room of the writer's open page, and checks only that page. So
 * the writers of several processes do not conflict. The batch first reads the records that it will
 * replace. Its conditions need them, and their items become garbage.
 */
import type { ExpiryOptions } from '../../api/store.js';
import { emptyPageBytes, itemOf, Page, writesOfPage } from '../format/page.js';
import { pageOf, payloadOf, recordOf, type StoredRecord } from '../format/record.js';
import type { CacheSpace } from '../format/space.js';
import { type CacheState, parseState } from '../format/state.js';
import type { Notes } from '../notes.js';
import { CommitBudget, requestBytesOf } from './budget.js';
import { claimPriority } from './policy.js';
import type { PutStep, Step } from './steps.js';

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
  record: StoredRecord | undefined;
  revision: number | undefined;
  write?: ExpiryOptions | 'delete';
  isChecked?: true;
}

const noCost = { bytes: 0, lineBytes: 0 };
const noExpiry: ExpiryOptions = {};

/** A new page, and its keys in the indexes. */
const writesOfNewPage = 3;

export class Batch<T extends Task> {
  /** Each task with the number of its steps that will be done afterwards. */
  readonly tasks: Map<T, number> = new Map();
  readonly #space: CacheSpace;
  readonly #pageBytes: number;
  readonly #bytesMax: number;
  readonly #slots = new Map<string, Slot>();
  #recordBytes = 0;
  #lineBytes = 0;
  /** The records of its last task that it has no room for. */
  #laterBytes = 0;
  readonly #budget: CommitBudget;
  /** What `commit` collects. */
  readonly #pages: Page[] = [];
  #pageTextBytes = 0;
  #hasPuts = false;
  readonly #garbage: (readonly [string, StoredRecord])[] = [];

  constructor(space: CacheSpace, bound: number) {
    this.#space = space;
    this.#pageBytes = emptyPageBytes(space);
    this.#bytesMax = bound / 8;
    this.#budget = new CommitBudget(space);
    this.#budget.writes -= writesOfPage + writesOfNewPage;
  }

  /**
   * The room that the open page must have. It includes all chunks of a value, or the sweep for the
   * later ones might evict the first.
   */
  get neededBytes(): number {
    if (this.#recordBytes === 0) return 0;
    // A page with no room would count as closed.
    return this.#recordBytes + this.#laterBytes + this.#newPagesMax() * this.#pageBytes + 1;
  }

  /** Takes as many steps of a task as fit. False if the batch is full. */
  add(task: T): boolean {
    const { steps } = task;
    let at = task.done;
    while (at < steps.length && this.#take(steps[at] as Step)) at += 1;
    if (at > task.done) this.tasks.set(task, at);
    if (at === steps.length) return true;
    // A task that has not begun will ask for its room later.
    for (const step of at > task.done ? steps.slice(at) : []) {
      if (step.kind === 'put') this.#laterBytes += step.bytes + this.#pageBytes;
    }
    return false;
  }

  /** Resolves to the state of the cache. `undefined` if it has none. */
  async read(): Promise<CacheState | undefined> {
    const space = this.#space;
    const plain: string[] = [];
    const versioned: Promise<void>[] = [];
    for (const [key, slot] of this.#slots) {
      if (slot.revision === undefined) plain.push(key);
      else versioned.push(this.#readVersioned(key, slot));
    }
    const [records] = await Promise.all([
      space.records([...plain, space.keys.state]),
      ...versioned,
    ]);
    for (const [at, key] of plain.entries()) (this.#slots.get(key) as Slot).record = records[at];
    const state = records.at(-1) as string | undefined;
    return state === undefined ? undefined : parseState(state);
  }

  /**
   * After `read`. It changes `open.page`, which it needs only if `neededBytes` is above 0. Resolves
   * to false if a check has failed. Then that page must be read again, as after an error.
   */
  async commit(
    open: { page: Page | undefined },
    state: CacheState,
    notes: Notes,
  ): Promise<boolean> {
    const space = this.#space;
    const write = space.store.atomic();
    const first = open.page;
    if (first && this.#recordBytes > 0) this.#begin(first);
    for (const [task, end] of this.tasks) {
      task.isRefused = false;
      for (let at = task.done; at < end && !task.isRefused; at += 1) {
        this.#apply(task, task.steps[at] as Step, state, notes);
      }
    }
    let hasWrites = false;
    for (const [key, { record, revision = 0, write: how, isChecked }] of this.#slots) {
      if (isChecked) write.check({ key, revision });
      if (how === 'delete') write.delete(key);
      else if (how) write.set(key, space.toValue(record as StoredRecord), how);
      hasWrites ||= how !== undefined;
    }
    if (!hasWrites) return true;
    const pages = this.#hasPuts ? this.#pages : [];
    if (first && pages.length > 0) {
      write.check({ key: space.keys.page(first.id), revision: first.revision });
    }
    for (const page of pages) page.writeTo(write, space);
    const { succeeded, revision } = await write.commit();
    if (!succeeded) return false;
    for (const page of pages) page.revision = revision;
    open.page = pages.at(-1) ?? first;
    for (const [key, record] of this.#garbage) notes.addGarbage(space, key, record);
    return true;
  }

  #take(step: Step): boolean {
    const { bytes, lineBytes } = step.kind === 'remove' ? noCost : step;
    const pages = this.#newPagesMax(lineBytes) - this.#newPagesMax();
    const cost = {
      writes: 1 + pages * writesOfNewPage,
      bytes: bytes + requestBytesOf(step.key) + pages * this.#pageBytes,
    };
    const isFirst = this.#slots.size === 0;
    if (!isFirst && bytes > 0 && this.#recordBytes + bytes > this.#bytesMax) return false;
    if (!this.#budget.take(cost, isFirst)) return false;
    this.#recordBytes += bytes;
    this.#lineBytes += lineBytes;
    const slot = this.#slots.get(step.key) ?? { record: undefined, revision: undefined };
    if (step.condition) slot.revision = 0;
    this.#slots.set(step.key, slot);
    return true;
  }

  /** Two pages in a row hold more than one page can. */
  #newPagesMax(moreLineBytes = 0): number {
    return 1 + Math.floor((2 * (this.#lineBytes + moreLineBytes)) / this.#space.pageBytesMax);
  }

  async #readVersioned(key: string, slot: Slot): Promise<void> {
    const { value, revision } = await this.#space.versioned(key);
    slot.record = value;
    slot.revision = revision;
  }

  #apply(task: Task, step: Step, state: CacheState, notes: Notes): void {
    const slot = this.#slots.get(step.key) as Slot;
    const { record } = slot;
    if (step.condition?.(record) === false) {
      task.isRefused = true;
      return;
    }
    if (step.kind === 'tag' && record !== undefined) {
      step.token = payloadOf(record) as string;
      // A tag must outlast its entries.
      notes.hits.add(pageOf(record), step.key);
      return;
    }
    // An earlier step of this commit makes the check needless.
    if ((step.condition || step.kind === 'tag') && slot.write === undefined) slot.isChecked = true;
    task.replaced = record;
    if (record !== undefined) this.#garbage.push([step.key, record]);
    slot.record = step.kind === 'remove' ? undefined : this.#put(step, state);
    slot.write = step.kind === 'remove' ? 'delete' : expiryOf(step);
  }

  /** Pays for the record of a step, and returns it. */
  #put(step: PutStep, state: CacheState): StoredRecord {
    const space = this.#space;
    const path = space.keys.pathOf(step.key);
    const content = step.content();
    let page = this.#pages.at(-1) as Page;
    if (!page.items.has(path)) {
      const { lineBytes } = step;
      if (this.#pageTextBytes + lineBytes > space.pageBytesMax) page = this.#turn(page);
      this.#pageTextBytes += lineBytes;
    }
    const priority = content.kind === 'l' ? claimPriority(state) : state.clock;
    const { bytes } = step;
    page.room += (page.items.get(path)?.bytes ?? 0) - bytes;
    page.items.set(path, itemOf(path, { bytes, priority, hits: 0, expiresAt: content.expiresAt }));
    this.#hasPuts = true;
    step.page = page.id;
    if (step.kind === 'tag') step.token = content.payload as string;
    return recordOf(page.id, content);
  }

  #begin(page: Page): void {
    this.#pages.push(page);
    this.#pageTextBytes = this.#space.bytesOf(page.lines());
  }

  /** Closes a full page, and takes its room to the next one. */
  #turn(full: Page): Page {
    const { id, room, roomPriority } = full;
    const page = new Page(id + 1, { room: room - this.#pageBytes, roomPriority });
    full.room = 0;
    this.#begin(page);
    return page;
  }
}

function expiryOf({ ttlMs, leaseId }: PutStep): ExpiryOptions {
  if (leaseId !== undefined) return { leaseId };
  return ttlMs === undefined ? noExpiry : { ttlMs };
}
