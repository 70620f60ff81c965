/**
 * All writes of one handle, in the order of their calls. One commit is under way at a time, and
 * the calls that come meanwhile share the next one.
 *
 *     calls ──> batch ──> has the open page room for it? ── yes ──> commit
 *                 ^                     │ no
 *                 └────── sweep <───────┘
 */
import { failureOf } from '../../api/write-outcome.js';
import { isRaftError, RaftError } from '../../errors.js';
import { afterReal, nowMs, random } from '../../feature/ambient.js';
import { isChunkPath } from '../format/keys.js';
import { Page } from '../format/page.js';
import { emptyState } from '../format/state.js';
import { Batch, type Task } from './batch.js';
import type { Step } from './steps.js';
import { canGrant, type Directory, type SweepResult, sweep } from './sweep.js';

export type Written = Pick<Task, 'isRefused' | 'replaced'> & {
  /** The cache has no room for it. If the call had no condition, its key has been removed. */
  readonly isTooLarge: boolean;
};

interface Call extends Task {
  /** The last two are a commit of their own, and have no steps. */
  readonly kind: 'steps' | 'clear' | 'report';
  steps: readonly Step[];
  isTooLarge: boolean;
  isSettled: boolean;
  readonly bytes: number;
  /** Throws if its caller waits no longer. Then its remaining steps are left out. */
  readonly check: (() => void) | undefined;
  readonly resolve: (written: Written) => void;
  readonly reject: (error: unknown) => void;
}

/** What a waiting call takes beside its records. */
const callBytes = 400;
const backoffMsMax = 100;

export class Writer {
  /** The `nextPage` of the last state that it has seen. It rises while anybody writes. */
  activity = 0;
  /** How many calls it has completed. */
  completed = 0;
  readonly #directory: Directory;
  readonly #onWritten: () => void;
  #calls: Call[] = [];
  /** How many calls at the start of the list are settled. */
  #head = 0;
  #waitingBytes = 0;
  #isRunning = false;
  /** Unless `isExact`, the store may have another version of the page. */
  readonly #open: { page: Page | undefined; isExact: boolean } = { page: undefined, isExact: true };
  /** What the last sweep has found. */
  #bound: number;
  #grantBytes = 0;
  #conflicts = 0;

  constructor(directory: Directory, onWritten: () => void) {
    this.#directory = directory;
    this.#onWritten = onWritten;
    this.#bound = directory.bound.bytesMax;
  }

  write(steps: readonly Step[], check?: () => void): Promise<Written> {
    return this.#add('steps', steps, check);
  }

  clear(check?: () => void): Promise<unknown> {
    return this.#add('clear', [], check);
  }

  /** Reports the notes, and brings the cache within its bound. Some hits may be left. */
  report(): Promise<unknown> {
    return this.#add('report', [], undefined);
  }

  #add(kind: Call['kind'], steps: Call['steps'], check: Call['check']): Promise<Written> {
    let bytes = callBytes;
    for (const step of steps) bytes += step.kind === 'remove' ? 0 : step.bytes;
    const { waitingBytesMax } = this.#directory.space.limits;
    // Calls that only remove have room when the others have none.
    if (this.#waitingBytes + bytes > (bytes > callBytes ? 1 : 2) * waitingBytesMax) {
      const advice = 'await some of them before you make more';
      return Promise.reject(
        overloaded(`too many writes wait in this handle of a cache; ${advice}`),
      );
    }
    this.#waitingBytes += bytes;
    if (!this.#isRunning) void this.#run();
    return new Promise((resolve, reject) => {
      this.#calls.push({
        kind,
        steps,
        bytes,
        check,
        resolve,
        reject,
        done: 0,
        isRefused: false,
        replaced: undefined,
        isTooLarge: false,
        isSettled: false,
      });
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (;;) {
      // The callers that the last commit has answered may call again, and join this batch.
      for (let turn = 0; turn < 4; turn += 1) await undefined;
      const first = this.#first();
      if (first === undefined) break;
      const beganMs = nowMs();
      try {
        const isCommitted = await (first.kind === 'steps'
          ? this.#writeBatch()
          : this.#alone(first));
        if (isCommitted) this.#conflicts = 0;
        else await this.#backOff(nowMs() - beganMs);
      } catch (error) {
        this.#fail(error);
      }
    }
    this.#isRunning = false;
    this.#conflicts = 0;
    this.#onWritten();
  }

  #first(): Call | undefined {
    while (this.#head < this.#calls.length && !this.#isWaiting(this.#calls[this.#head] as Call)) {
      this.#head += 1;
    }
    if (2 * this.#head >= this.#calls.length) {
      this.#calls = this.#calls.slice(this.#head);
      this.#head = 0;
    }
    return this.#calls[this.#head];
  }

  #isWaiting(call: Call): boolean {
    try {
      if (!call.isSettled) call.check?.();
    } catch (reason) {
      this.#settle(call, failureOf(reason, 'rejected'));
    }
    return !call.isSettled;
  }

  /** This and the next two resolve to false after a conflict. */
  async #writeBatch(): Promise<boolean> {
    const { space, bound, notes } = this.#directory;
    const open = this.#open;
    if (!open.isExact && open.page) open.page = await Page.read(space, open.page.id);
    open.isExact = true;
    const batch = new Batch<Call>(space, this.#bound);
    for (let at = this.#head; at < this.#calls.length; at += 1) {
      const call = this.#calls[at] as Call;
      if (this.#isWaiting(call) && (call.kind !== 'steps' || !batch.add(call))) break;
    }
    const { neededBytes } = batch;
    if (neededBytes > (open.page?.room ?? 0)) return await this.#getRoom(batch);
    const state = (await batch.read()) ?? emptyState(space);
    if (neededBytes > 0 && state.bytes > bound.in(state)) return await this.#getRoom(batch);
    open.isExact = false;
    try {
      if (!(await batch.commit(open, state, notes))) return false;
    } catch (error) {
      this.#fail(error, batch.tasks);
      return true;
    }
    open.isExact = true;
    for (const [call, done] of batch.tasks) {
      call.done = done;
      if (call.isRefused || done === call.steps.length) this.#settle(call);
    }
    return true;
  }

  async #alone(call: Call): Promise<boolean> {
    try {
      if (call.kind === 'clear') await this.#clear();
      else {
        const result = await this.#sweep(0);
        if (result === undefined) return false;
        if (result.hasWorkLeft) return true;
      }
      this.#settle(call);
    } catch (error) {
      this.#settle(call, error);
    }
    return true;
  }

  async #clear(): Promise<void> {
    const { space, notes } = this.#directory;
    this.#open.isExact = false;
    await space.store.delete({ prefix: space.keys.prefix });
    notes.forgetPages();
    Object.assign(notes.counts, { hits: 0, misses: 0, loads: 0 });
  }

  async #getRoom({ neededBytes, tasks }: Batch<Call>): Promise<boolean> {
    const before = this.#bound;
    const result = await this.#sweep(neededBytes);
    if (result === undefined) return false;
    if (canGrant(this.#directory.space, result.bound, neededBytes)) return true;
    // Under a lower bound, the next batch is smaller.
    if (result.bound < before && tasks.size > 1) return true;
    for (const call of tasks.keys()) this.#refuse(call);
    return true;
  }

  /** Grants begin small, so that a short-lived handle leaves little room unused. */
  async #sweep(neededBytes: number): Promise<SweepResult | undefined> {
    const { grantBytesMax } = this.#directory.space.limits;
    const usual = Math.max(this.#bound / 64, Math.min(8 * neededBytes, this.#bound / 8));
    const wanted = Math.floor(Math.min(2 * this.#grantBytes, usual, grantBytesMax));
    const wantedBytes = Math.max(neededBytes, wanted);
    await this.#directory.notes.confirm(this.#directory.space);
    const open = this.#open;
    const request = { page: open.page?.id, neededBytes, wantedBytes, conflicts: this.#conflicts };
    const wasExact = open.isExact;
    open.isExact = false;
    const result = await sweep(this.#directory, request);
    open.isExact = wasExact || result !== undefined;
    if (result === undefined) return undefined;
    open.page = result.page;
    this.#bound = result.bound;
    this.activity = result.state.nextPage;
    if (neededBytes > 0) this.#grantBytes = wantedBytes;
    return result;
  }

  /** A value that finds no room must not leave the old one in its place. */
  #refuse(call: Call): void {
    const last = call.steps.at(-1);
    if (last === undefined || last.kind === 'remove') return;
    this.#noteChunks(call);
    call.steps = [{ kind: 'remove', key: last.key, condition: last.condition }];
    call.done = 0;
    call.isTooLarge = true;
  }

  /** The pause follows the length of the attempt, which is a hundred times longer on a busy etcd. */
  async #backOff(attemptMs: number): Promise<void> {
    this.#conflicts += 1;
    if (this.#conflicts > this.#directory.space.limits.conflictsMax) {
      const advice = 'try again, or call clear() if keys of the cache were deleted by hand';
      throw overloaded(
        `other writers have kept this one from finding room in the cache; ${advice}`,
      );
    }
    if (this.#conflicts === 1) return;
    const ms = random() * Math.min(backoffMsMax, Math.max(1, attemptMs) * this.#conflicts);
    await new Promise<void>((resolve) => afterReal(ms, resolve));
  }

  /**
   * Rejects the calls that the error is about. A full store still takes removals, and an ended lease
   * concerns only its claims. `sent`: the calls of the commit that has failed.
   */
  #fail(error: unknown, sent: ReadonlyMap<Call, number> = new Map()): void {
    this.#conflicts = 0;
    const waiting = this.#calls.slice(this.#head).filter(({ isSettled }) => !isSettled);
    const concerned = waiting.filter((call) => call.steps.some((step) => isAbout(error, step)));
    const unsent = failureOf(error, 'rejected');
    for (const call of concerned.length > 0 ? concerned : waiting) {
      this.#settle(call, sent.get(call) === call.steps.length ? error : unsent);
    }
  }

  #settle(call: Call, error?: unknown): void {
    call.isSettled = true;
    this.#waitingBytes -= call.bytes;
    // After an unknown outcome the entry may be there, and need its chunks.
    if (call.isRefused || (error && failureOf(error, 'rejected') === error)) this.#noteChunks(call);
    if (error === undefined) {
      this.completed += 1;
      call.resolve(call);
    } else call.reject(error);
  }

  #noteChunks({ steps }: Call): void {
    const { space, notes } = this.#directory;
    for (const step of steps) {
      if (step.kind !== 'put' || step.page === undefined) continue;
      if (isChunkPath(space.keys.pathOf(step.key))) notes.garbage.add(step.page, step.key);
    }
  }
}

function isAbout(error: unknown, step: Step): boolean {
  if (step.kind === 'remove') return false;
  if (isRaftError(error, 'RAFT_LEASE_ENDED')) return step.leaseId !== undefined;
  return isRaftError(error, 'RAFT_OVERLOADED');
}

function overloaded(message: string): RaftError {
  return new RaftError('RAFT_OVERLOADED', message, { details: { outcome: 'rejected' } });
}
