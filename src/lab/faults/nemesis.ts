/** Carries out a plan of faults on a cluster, and takes every one of them back. */

import { isRaftError, RaftError } from '../../base/errors.js';
import type { Prng } from '../../base/prng.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import type { PartitionOptions, ReleaseOptions } from '../../network/installed.js';
import type { Link } from '../../network/link.js';
import { cutLinks, type PartitionShape } from '../../network/partition.js';
import type { LinkOptions } from '../../network/rule.js';
import { resolve, type SelectorContext } from '../../network/selector.js';
import type { DiskFaults } from '../../storage/file-system/faulty.js';
import type { ChangeFault } from './change.js';
import { isSimulated, type PlannedFault, type SimulatedFault } from './fault.js';
import { faultSentence, linksOf, type Victims } from './sentence.js';

/** The state of one node. */
export interface NodeReport {
  /** Its name, such as `n1`. */
  readonly id: string;
  /** `running`, `paused`, `starting` or `down`. */
  readonly state: string;
  /** Its role in Raft, such as `leader` or `follower`. */
  readonly role: string;
  /** The latest term that it has seen. */
  readonly currentTerm: number;
  /** The last entry that it knows to be committed. */
  readonly commitIndex: number;
  /** The last entry that it has applied. */
  readonly lastApplied: number;
}

/** Something that is in force until it is released. */
export interface InForce {
  release(options?: ReleaseOptions): void;
}

/**
 * What scripts and faults do to a cluster, in the methods of `Cluster`. On threads a method may
 * return a promise. Under virtual time it is done when it returns.
 */
export interface ClusterMethods {
  status(): { readonly leaderId: string | undefined; readonly nodes: readonly NodeReport[] };
  partition(shape: PartitionShape, options: PartitionOptions): InForce;
  link(options: LinkOptions): InForce;
  pause(ids: readonly string[]): unknown;
  resume(ids: readonly string[]): unknown;
  crash(ids: readonly string[], options: { readonly restart: false }): unknown;
  /** Ends those that run, and starts all. */
  restart(ids: readonly string[]): unknown;
}

/** What a nemesis acts on. */
export interface FaultTarget extends ClusterMethods {
  /** Those that a `link` fault may name. Default: none. */
  readonly clients?: readonly { readonly id: string }[];
  transferLeadership(to: string): unknown;
  /** `{}` also starts the nodes that stopped because of their disks. */
  disk(ids: readonly string[], faults: DiskFaults): unknown;
  /** Begins a change of members, and returns what gives it up. `ids` are the fault's nodes. */
  change?(fault: ChangeFault, ids: readonly string[]): Undo;
  /** Returns what takes the fault back. Absent on threads: there these faults are refused. */
  simulate?(fault: SimulatedFault, ids: readonly string[], prng: Prng): Undo;
}

/** Takes a fault back. */
export type Undo = () => unknown;

export interface NemesisOptions {
  readonly target: FaultTarget;
  readonly clock: Clock;
  readonly plan: readonly PlannedFault[];
  /** Draws the nodes that a fault means by role. */
  readonly prng: Prng;
  /** Hears what becomes of each fault. Default: nobody does. */
  readonly onFault?: (news: FaultUpdate) => void;
}

export interface FaultUpdate {
  readonly what: 'begins' | 'ends' | 'has nobody';
  readonly planned: PlannedFault;
  /** With the leader of the moment when the fault began. */
  readonly victims: Victims;
  /** All that is known, for a trace. */
  readonly details: string;
}

/** A fault that happened, in ms of the clock. */
export interface Happened {
  /** A sentence, as `n1 is cut off from n2 and n3`. */
  readonly name: string;
  readonly atMs: number;
  readonly untilMs: number;
}

interface Active {
  readonly atMs: number;
  readonly victims: Victims;
  readonly undo: Undo | undefined;
}

interface Inflicted {
  readonly victims: Victims;
  /** Settles when the fault is in force. Absent: it is. */
  readonly done?: unknown;
  readonly undo?: Undo | undefined;
}

export class Nemesis {
  /** The faults that are over, in the order in which they ended. */
  readonly happened: Happened[] = [];
  /** Faults that had nobody to act on, such as the leader while there is none. */
  missed = 0;
  readonly #options: NemesisOptions;
  readonly #active = new Map<PlannedFault, Active>();
  #isOver = false;

  constructor(options: NemesisOptions) {
    this.#options = options;
  }

  /** The faults in force, each as a sentence. */
  get inForce(): string[] {
    return [...this.#active].map(([{ fault }, { victims }]) => faultSentence(fault, victims));
  }

  /**
   * On threads: does one step after the other. Resolves at the end of the plan, or early when
   * `signal` aborts. No fault is left in either case. Rejects with `RAFT_INVALID_OPTION` for a
   * fault that the target cannot have, and with what the target throws. A fault that finds nobody
   * is only counted.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const startMs = clock.nowMs();
    const steps = this.#steps().sort((one, other) => one.atMs - other.atMs);
    try {
      for (const { atMs, act } of steps) {
        await sleep(clock, Math.max(0, startMs + atMs - clock.nowMs()), { signal });
        if (signal.aborted) return;
        await act();
      }
    } finally {
      for (const planned of [...this.#active.keys()]) await this.#end(planned);
    }
  }

  /** Under virtual time: sets a timer for each step. A step is done when its timer returns. */
  schedule(): void {
    for (const { atMs, act } of this.#steps()) this.#options.clock.setTimer(atMs, act);
  }

  /** Takes back what `schedule` has begun, and begins nothing more. */
  stop(): void {
    this.#isOver = true;
    for (const planned of [...this.#active.keys()]) void this.#end(planned);
  }

  #steps(): { readonly atMs: number; readonly act: () => Promise<void> }[] {
    const { plan, target } = this.#options;
    const refused = plan.find(({ fault }) => {
      if (fault.kind === 'change' && target.change === undefined) return true;
      return isSimulated(fault) && target.simulate === undefined;
    });
    if (refused !== undefined) {
      const text = `'${refused.fault.kind}' can only be done to a simulated cluster`;
      throw new RaftError('RAFT_INVALID_OPTION', text);
    }
    return plan.flatMap((planned) => [
      { atMs: planned.at, act: () => this.#begin(planned) },
      { atMs: Math.max(planned.at, planned.until), act: () => this.#end(planned) },
    ]);
  }

  async #begin(planned: PlannedFault): Promise<void> {
    if (this.#isOver) return;
    const { clock, onFault } = this.#options;
    const { fault } = planned;
    try {
      const { victims, done, undo } = this.#inflict(planned);
      this.#active.set(planned, { atMs: clock.nowMs(), victims, undo });
      const whom = [...victims.nodes, ...linkTexts(victims.links)].join(' ');
      const details = `${JSON.stringify(fault)}${whom === '' ? '' : ` (${whom})`}`;
      onFault?.({ what: 'begins', planned, victims, details });
      await done;
    } catch (error) {
      if (!isRaftError(error) || !nobody.has(error.code)) throw error;
      const active = this.#active.get(planned);
      this.#active.delete(planned);
      this.missed += 1;
      const victims = active?.victims ?? { nodes: [], links: [] };
      onFault?.({ what: 'has nobody', planned, victims, details: error.message });
      // One node may have refused after others were hit.
      await active?.undo?.();
    }
  }

  async #end(planned: PlannedFault): Promise<void> {
    const active = this.#active.get(planned);
    if (active === undefined) return;
    this.#active.delete(planned);
    const { atMs, victims, undo } = active;
    const undone = undo?.();
    this.#options.onFault?.({ what: 'ends', planned, victims, details: planned.fault.kind });
    await undone;
    const untilMs = this.#options.clock.nowMs();
    this.happened.push({ name: faultSentence(planned.fault, victims), atMs, untilMs });
  }

  #inflict({ at, fault }: PlannedFault): Inflicted {
    const { target, prng } = this.#options;
    const { nodes, leaderId } = target.status();
    const context: SelectorContext = {
      nodes: nodes.map(({ id }) => id),
      leaderId,
      // Each fault draws for itself: one that is left out changes nothing for the others.
      prng: prng.fork(`${at} ${fault.kind}`),
    };
    if (fault.kind === 'link') {
      const clients = target.clients?.map(({ id }) => id);
      const links = linksOf(fault.options, context.nodes, clients);
      const changed = target.link(fault.options);
      return { victims: { nodes: [], links }, undo: () => changed.release() };
    }
    if (fault.kind === 'partition') {
      const links = cutLinks(fault.shape, context);
      const cut = target.partition({ kind: 'links', links }, { mode: fault.mode });
      return { victims: { nodes: [], links, leaderId }, undo: () => cut.release() };
    }
    if (fault.kind === 'transfer') {
      const [to] = resolve(fault.to, context);
      const victims = { nodes: to === undefined ? [] : [to], links: [] };
      return { victims, done: to && target.transferLeadership(to) };
    }
    const whom = 'nodes' in fault ? resolve(fault.nodes ?? [], context) : [];
    const victims = { nodes: whom, links: [], leaderId };
    const meant = nodes.filter(({ id }) => whom.includes(id));
    switch (fault.kind) {
      case 'pause': {
        const running = meant.filter(({ state }) => state === 'running').map(({ id }) => id);
        return { victims, done: target.pause(running), undo: () => target.resume(running) };
      }
      case 'crash': {
        const up = meant.filter(({ state }) => state !== 'down').map(({ id }) => id);
        const done = target.crash(up, { restart: false });
        return { victims, done, undo: () => this.#restart(up) };
      }
      case 'disk': {
        const done = target.disk(whom, fault.faults);
        return { victims, done, undo: () => target.disk(whom, {}) };
      }
      case 'change':
        return { victims, undo: target.change?.(fault, whom) };
      default:
        return { victims, undo: target.simulate?.(fault, whom, context.prng) };
    }
  }

  /** Starts those of these nodes that are still down. */
  #restart(ids: readonly string[]): unknown {
    const { target } = this.#options;
    const down = target
      .status()
      .nodes.filter(({ id, state }) => ids.includes(id) && state === 'down');
    return target.restart(down.map(({ id }) => id));
  }
}

/** Error codes that mean that a fault found no node to act on, or not in time. */
const nobody: ReadonlySet<string> = new Set([
  'RAFT_INVALID_OPTION',
  'RAFT_NO_LEADER',
  'RAFT_NODE_DOWN',
  'RAFT_TIMEOUT',
  'RAFT_UNKNOWN_NODE',
]);

/** `n1-n2` is cut both ways, `n1>n2` that way. */
function linkTexts(links: readonly Link[]): string[] {
  const cut = new Set(links.map(({ source, destination }) => `${source}>${destination}`));
  return links.flatMap(({ source, destination }) => {
    if (!cut.has(`${destination}>${source}`)) return [`${source}>${destination}`];
    return source < destination ? [`${source}-${destination}`] : [];
  });
}
