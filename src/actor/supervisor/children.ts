/**
 * A supervisor's set of child actors, and its restart policy. When a child dies, the supervisor
 * restarts either that child (`one-for-one`) or all children (`one-for-all`), with exponential
 * backoff. After more than `intensity` deaths within `periodMs`, it gives up.
 *
 * The terms are those of Erlang/OTP, with one difference. With `one-for-one`, the intensity is
 * counted per child, and giving up leaves only that child down, so a child that keeps failing does
 * not take its healthy siblings with it. With `one-for-all`, it is counted for the whole group, and
 * giving up stops all of them.
 */

import { unknownNode } from '../../base/options/options.ts';
import type { KeepAlive } from '../../base/runtime/keep-alive.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { DownNotice, DownReason } from '../down-notice.ts';
import { stopped } from '../request-errors.ts';
import type { ActorRecord } from '../running-actor.ts';
import type { ActorId, Space } from '../space.ts';
import { ManagedChild, RestartGroup } from './child.ts';
import type { RestartType, ValidChildSpec } from './child-spec.ts';
import { CrashWarnings } from './crash-warnings.ts';
import type { ChildEvent, ChildNews } from './supervisor-event.ts';
import type { RestartLimits, Strategy } from './supervisor-options.ts';
import { Thread } from './thread.ts';

export interface ChildrenOptions extends RestartLimits {
  readonly strategy: Strategy;
  readonly space: Space;
  readonly clock: Clock;
  readonly keepAlive: KeepAlive;
  /** Creates the startup record for the actor's next incarnation. */
  recordOf(actor: ActorId): ActorRecord;
  /** Called when a child has died, and again if the supervisor gives up on it. */
  onDown(notice: DownNotice, how?: { readonly announce: boolean }): void;
  onEvent(event: ChildEvent): void;
  /** Whether the application has a listener that would be notified of this actor's death. */
  isWatched(actor: ActorId): boolean;
}

export class Children {
  readonly #options: ChildrenOptions;
  readonly #children = new Map<string, ManagedChild>();
  /**
   * The children that are being killed with `announce: false`, whose peers are not notified of the
   * death.
   */
  readonly #unannounced = new Set<ManagedChild>();
  /**
   * The children whose start a caller is awaiting. If the start fails, that caller gets the error.
   */
  readonly #awaited = new Set<ManagedChild>();
  readonly #warnings: CrashWarnings;
  readonly #sharedGroup = new RestartGroup();
  #isClosing = false;

  constructor(options: ChildrenOptions) {
    this.#options = options;
    this.#warnings = new CrashWarnings(options.clock);
  }

  /** All children, in the order in which they were added. */
  get all(): ManagedChild[] {
    return [...this.#children.values()];
  }

  find(actor: ActorId): ManagedChild | undefined {
    return this.all.find((child) => child.actor === actor);
  }

  get(id: string): ManagedChild {
    const child = this.#children.get(id);
    if (child) return child;
    throw unknownNode(id, this.#children.keys());
  }

  /** Registers a child without starting it. */
  add(spec: ValidChildSpec, actor: ActorId): ManagedChild {
    const group = this.#options.strategy === 'one-for-all' ? this.#sharedGroup : new RestartGroup();
    const child = new ManagedChild(spec, actor, group);
    this.#children.set(spec.id, child);
    return child;
  }

  remove(child: ManagedChild): void {
    this.#children.delete(child.id);
    // Drop the data, so that it can be freed even if the application still holds the child.
    child.spec = { ...child.spec, data: undefined };
  }

  async start(spec: ValidChildSpec, actor: ActorId): Promise<ManagedChild> {
    const child = this.add(spec, actor);
    child.shouldRun = true;
    try {
      await this.#beginForCaller(child);
    } catch (error) {
      this.#children.delete(spec.id);
      throw error;
    }
    return child;
  }

  /** See `Supervisor.crash`. */
  async crash(
    child: ManagedChild,
    { restart, announce }: { readonly restart: boolean; readonly announce: boolean },
  ): Promise<void> {
    if (!announce && child.thread) this.#unannounced.add(child);
    if (!restart) this.#abandon(child);
    await child.thread?.kill('crashed');
  }

  async stop(child: ManagedChild): Promise<void> {
    this.#abandon(child);
    await child.thread?.stop();
  }

  /**
   * Stops a child and starts it again. If it has never been ready, it is only started or awaited.
   */
  async restart(child: ManagedChild): Promise<void> {
    if (child.hasBeenReady) await this.stop(child);
    child.shouldRun = true;
    child.group.deathsMs = [];
    await this.#beginForCaller(child);
  }

  /** Stops all children in reverse order, and prevents any further starts. */
  async close(): Promise<void> {
    this.#isClosing = true;
    for (const child of this.all) this.#abandon(child);
    for (const child of this.all.reverse()) await child.thread?.stop();
    // Drop the data, so that it can be freed even if the application still holds a child.
    for (const child of this.all) child.spec = { ...child.spec, data: undefined };
  }

  #abandon(child: ManagedChild): void {
    child.shouldRun = false;
    if (this.#wanted(child.group).length === 0) child.group.cancelBackoff();
  }

  #wanted(group: RestartGroup): ManagedChild[] {
    return this.all.filter((child) => child.group === group && child.shouldRun);
  }

  #beginForCaller(child: ManagedChild): Promise<void> {
    this.#awaited.add(child);
    return this.#begin(child).finally(() => this.#awaited.delete(child));
  }

  /** Starts the child's next incarnation, or waits for the start that is already in progress. */
  async #begin(child: ManagedChild): Promise<void> {
    const { space, clock, recordOf } = this.#options;
    if (this.#isClosing) throw stopped('the supervisor');
    if (this.#children.get(child.id) !== child) throw unknownNode(child.id, this.#children.keys());
    if (child.thread) {
      await child.thread.ready;
      return;
    }
    const thread = new Thread(child.spec, recordOf(child.actor), space, clock);
    const kept = this.#options.keepAlive.add(thread);
    void thread.ended.then(() => kept[Symbol.dispose]());
    const { incarnation } = thread.record;
    child.thread = thread;
    this.#report(child, { kind: 'started', incarnation });
    void thread.ended.then((notice) => this.#handleDeath(child, notice));
    await thread.ready;
    child.hasBeenReady = true;
    this.#report(child, { kind: 'ready', incarnation });
  }

  /** Reports a child's death, and restarts its group if the restart policy calls for it. */
  #handleDeath(child: ManagedChild, notice: DownNotice): void {
    const { actor: _, ...update } = notice;
    const { group } = child;
    child.thread = undefined;
    child.death = notice;
    if (!this.#awaited.has(child)) this.#warnIfUnwatched(child, notice);
    this.#options.onDown(notice, { announce: !this.#unannounced.delete(child) });
    this.#report(child, update);
    if (this.#isClosing || !child.shouldRun || !child.hasBeenReady) return;
    if (!group.isRestarting && !isRestarted(child.spec.restart, notice.reason)) return;
    // A requested crash says nothing about the child's health, and neither does being stopped along
    // with a sibling, so these do not count toward the restart limit.
    const isCounted = group.isRestarting ? notice.reason === 'error' : notice.reason !== 'crashed';
    if (isCounted) group.deathsMs.push(this.#options.clock.nowMs());
    if (!group.isRestarting) void this.#restartGroup(child);
  }

  /**
   * Restarts a dead child's group: stops the members that are still running and starts them all
   * again. Repeats until all are running, or none should be.
   */
  async #restartGroup(dead: ManagedChild): Promise<void> {
    const { group } = dead;
    group.isRestarting = true;
    const members = this.#wanted(group).filter(
      // As in OTP, a temporary sibling is stopped with its group but is not restarted.
      (child) => child === dead || (child.thread && child.spec.restart !== 'temporary'),
    );
    do {
      for (const child of this.#wanted(group).reverse()) await child.thread?.stop();
    } while (!(await this.#startAgain(members, dead)));
    group.isRestarting = false;
  }

  /**
   * Makes one restart attempt after the backoff delay. Returns true if no further attempt is
   * needed, because all members are running, or the supervisor has given up or is closing.
   */
  async #startAgain(members: readonly ManagedChild[], dead: ManagedChild): Promise<boolean> {
    const { group } = dead;
    const sinceMs = this.#options.clock.nowMs() - this.#options.periodMs;
    group.deathsMs = group.deathsMs.filter((atMs) => atMs > sinceMs);
    const afterMs = restartAfterMs(group.deathsMs.length, this.#options);
    if (afterMs === undefined) {
      for (const child of members) this.#abandon(child);
      if (dead.death) this.#warnIfUnwatched(dead, { ...dead.death, reason: 'gave-up' });
      this.#report(dead, { kind: 'gave-up' });
      if (dead.death) this.#options.onDown({ ...dead.death, reason: 'gave-up' });
      return true;
    }
    for (const child of members) this.#report(child, { kind: 'restarting', afterMs });
    await this.#wait(group, afterMs);
    try {
      for (const child of members) if (child.shouldRun) await this.#begin(child);
    } catch {
      // The failed start has already been reported as a death.
    }
    return this.#isClosing || members.every((child) => !child.shouldRun || child.thread);
  }

  #wait(group: RestartGroup, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(delayMs, resolve);
      group.cancelBackoff = () => {
        timer[Symbol.dispose]();
        resolve();
      };
    });
  }

  /**
   * Emits a process warning if nobody is listening for this death. Call it before notifying the
   * listeners, which may unsubscribe when they receive the notice.
   */
  #warnIfUnwatched({ id, actor }: ManagedChild, notice: DownNotice): void {
    if (!this.#options.isWatched(actor)) this.#warnings.report(id, notice);
  }

  #report({ id, actor }: ManagedChild, update: ChildNews): void {
    this.#options.onEvent({ ...update, id, actor, at: this.#options.clock.nowMs() });
  }
}

/** Whether a child with this restart type is restarted after dying for this reason. */
export function isRestarted(type: RestartType, reason: DownReason): boolean {
  if (type === 'temporary') return false;
  return type === 'permanent' || reason !== 'normal';
}

/**
 * Returns the backoff delay before a restart, or `undefined` if the restart limit is exceeded.
 * `deaths` is the number of counted deaths within the period, including the current one. Zero
 * deaths get the same delay as one.
 */
export function restartAfterMs(deaths: number, limits: RestartLimits): number | undefined {
  const { initialMs, factor, maxMs } = limits.backoff;
  if (deaths > limits.intensity) return undefined;
  return Math.min(maxMs, initialMs * factor ** Math.max(0, deaths - 1));
}
