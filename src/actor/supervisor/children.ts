/**
 * The children of a supervisor, and what happens when one of them dies: a restart, of the dead
 * child or of its whole group, after a wait that gets longer with each death, until it is given up.
 *
 * The words are OTP's. One thing differs: with `one-for-one` the intensity is counted for each
 * child and giving up leaves that child down, so that a child which cannot live does not take its
 * healthy siblings along. With `one-for-all` it is counted for the group, which stops as a whole.
 */

import { unknownNode } from '../../base/options/options.js';
import type { KeepAlive } from '../../base/runtime/keep-alive.js';
import type { Clock } from '../../base/time/clock.js';
import type { DownNotice, DownReason } from '../down-notice.js';
import { stopped } from '../failure.js';
import type { ActorRecord } from '../live-context.js';
import type { ActorId, Space } from '../space.js';
import { Group, ManagedChild } from './child.js';
import type { RestartType, ValidChildSpec } from './child-spec.js';
import { CrashWarnings } from './crash-warnings.js';
import type { ChildEvent, ChildNews } from './supervisor-event.js';
import type { RestartLimits, Strategy } from './supervisor-options.js';
import { Thread } from './thread.js';

export interface ChildrenOptions extends RestartLimits {
  readonly strategy: Strategy;
  readonly space: Space;
  readonly clock: Clock;
  readonly keepAlive: KeepAlive;
  /** Makes the record of the actor's next incarnation. */
  recordOf(actor: ActorId): ActorRecord;
  /** A thread is gone, or will not be restarted any more. */
  onDown(notice: DownNotice, how?: { readonly announce: boolean }): void;
  onEvent(event: ChildEvent): void;
  /** Whether a listener of the program would hear of this actor's death. */
  isWatched(actor: ActorId): boolean;
}

export class Children {
  readonly #options: ChildrenOptions;
  readonly #children = new Map<string, ManagedChild>();
  /** The children that are being killed with `announce: false`. */
  readonly #unannounced = new Set<ManagedChild>();
  /** The children whose start a caller awaits. That caller gets the error if it fails. */
  readonly #awaited = new Set<ManagedChild>();
  readonly #warnings: CrashWarnings;
  readonly #everybody = new Group();
  #isClosing = false;

  constructor(options: ChildrenOptions) {
    this.#options = options;
    this.#warnings = new CrashWarnings(options.clock);
  }

  /** In the order of their start. */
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

  /** Takes a child in that does not run before it is started. */
  add(spec: ValidChildSpec, actor: ActorId): ManagedChild {
    const group = this.#options.strategy === 'one-for-all' ? this.#everybody : new Group();
    const child = new ManagedChild(spec, actor, group);
    this.#children.set(spec.id, child);
    return child;
  }

  remove(child: ManagedChild): void {
    this.#children.delete(child.id);
    // The program may still hold the child, and that must not keep its memory.
    child.spec = { ...child.spec, data: undefined };
  }

  async start(spec: ValidChildSpec, actor: ActorId): Promise<ManagedChild> {
    const child = this.add(spec, actor);
    child.isWanted = true;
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

  /** One that is being started for the first time is only waited for. */
  async restart(child: ManagedChild): Promise<void> {
    if (child.isAdopted) await this.stop(child);
    child.isWanted = true;
    child.group.deathsMs = [];
    await this.#beginForCaller(child);
  }

  /** Stops all, the youngest first; nothing is started any more. */
  async close(): Promise<void> {
    this.#isClosing = true;
    for (const child of this.all) this.#abandon(child);
    for (const child of this.all.reverse()) await child.thread?.stop();
    // The program may still hold a child, and that must not keep its memory.
    for (const child of this.all) child.spec = { ...child.spec, data: undefined };
  }

  #abandon(child: ManagedChild): void {
    child.isWanted = false;
    if (this.#wanted(child.group).length === 0) child.group.endWait();
  }

  #wanted(group: Group): ManagedChild[] {
    return this.all.filter((child) => child.group === group && child.isWanted);
  }

  #beginForCaller(child: ManagedChild): Promise<void> {
    this.#awaited.add(child);
    return this.#begin(child).finally(() => this.#awaited.delete(child));
  }

  /** Starts the child's next incarnation, or joins the start that is under way. */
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
    void thread.ended.then((notice) => this.#ended(child, notice));
    await thread.ready;
    child.isAdopted = true;
    this.#report(child, { kind: 'ready', incarnation });
  }

  #ended(child: ManagedChild, notice: DownNotice): void {
    const { actor: _, ...update } = notice;
    const { group } = child;
    child.thread = undefined;
    child.death = notice;
    if (!this.#awaited.has(child)) this.#warnIfUnwatched(child, notice);
    this.#options.onDown(notice, { announce: !this.#unannounced.delete(child) });
    this.#report(child, update);
    if (this.#isClosing || !child.isWanted || !child.isAdopted) return;
    if (!group.isRestarting && !isRestarted(child.spec.restart, notice.reason)) return;
    // A death that was ordered says nothing about the child's health, nor does a sibling's.
    const isCounted = group.isRestarting ? notice.reason === 'error' : notice.reason !== 'crashed';
    if (isCounted) group.deathsMs.push(this.#options.clock.nowMs());
    if (!group.isRestarting) void this.#revive(child);
  }

  /** Stops what lives of a group and starts all of it again, until all live or none is to. */
  async #revive(dead: ManagedChild): Promise<void> {
    const { group } = dead;
    group.isRestarting = true;
    const members = this.#wanted(group).filter(
      // As in OTP, a temporary sibling goes down with its group and does not come back.
      (child) => child === dead || (child.thread && child.spec.restart !== 'temporary'),
    );
    do {
      for (const child of this.#wanted(group).reverse()) await child.thread?.stop();
    } while (!(await this.#startAgain(members, dead)));
    group.isRestarting = false;
  }

  /** True when there is nothing more to do: all live, or the group gave up, or it is closed. */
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
      for (const child of members) if (child.isWanted) await this.#begin(child);
    } catch {
      // The supervisor has already reported this death.
    }
    return this.#isClosing || members.every((child) => !child.isWanted || child.thread);
  }

  #wait(group: Group, delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(delayMs, resolve);
      group.endWait = () => {
        timer[Symbol.dispose]();
        resolve();
      };
    });
  }

  /** Call it before the listeners, which may remove themselves when they hear the notice. */
  #warnIfUnwatched({ id, actor }: ManagedChild, notice: DownNotice): void {
    if (!this.#options.isWatched(actor)) this.#warnings.report(id, notice);
  }

  #report({ id, actor }: ManagedChild, update: ChildNews): void {
    this.#options.onEvent({ ...update, id, actor, at: this.#options.clock.nowMs() });
  }
}

/** Whether a child of this type is wanted alive after it ended like that. */
export function isRestarted(type: RestartType, reason: DownReason): boolean {
  if (type === 'temporary') return false;
  return type === 'permanent' || reason !== 'normal';
}

/**
 * How long a restart waits after so many deaths within the period, the one in question included;
 * `undefined`: there is none. No death that counts is as good as the first.
 */
export function restartAfterMs(deaths: number, limits: RestartLimits): number | undefined {
  const { initialMs, factor, maxMs } = limits.backoff;
  if (deaths > limits.intensity) return undefined;
  return Math.min(maxMs, initialMs * factor ** Math.max(0, deaths - 1));
}
