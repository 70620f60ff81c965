/**
 * Injects the random faults that were chosen for a run of `simulate`, and ends them. Most faults
 * are aimed at one store call of a client, which is a simulated application process. Each category
 * is injected differently:
 *
 * - client faults through `ClientFaults`, as the test's manual faults do;
 * - node and network faults through a `Nemesis`, the fault scheduler, with a single planned fault;
 * - etcd-only faults by returning them to the store call, or by adjusting clocks and TTLs.
 *
 * Where possible, a fault ends at an event, such as the end of its call, and not after a fixed
 * time. It then has the same effect whether the application waits for milliseconds or for days.
 */
import type { Prng } from '../../../base/prng.ts';
import type { FaultSpec } from '../../faults/fault.ts';
import { drawNamedFault } from '../../faults/fault-plan.ts';
import { type FaultTarget, Nemesis } from '../../faults/nemesis.ts';
import { faultSentence } from '../../faults/sentence.ts';
import { callText, clientText } from '../calls/call.ts';
import type { CallTraits, Fate } from '../calls/call-traits.ts';
import { lossCodes } from '../calls/lost-connection.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import { ClientFaults } from './client-faults.ts';
import type { DrawnFault } from './drawn-fault.ts';
import type { CallFault } from './fault-hooks.ts';
import { type FaultLog, type Heal, roundedText } from './fault-log.ts';
import { LongPause } from './long-pause.ts';
import type { Attempt } from './outcomes.ts';

const skewsMs = [600_000, 40_000, 2_000, 50].flatMap((ms) => [ms, -ms]);
/** The possible durations of a fault that lasts for a `random` time, unless it is a long one. */
const briefMs = [400, 20, 100, 1_500];
/**
 * The possible delays of a slow call, or of a write that takes effect after its call has failed.
 */
const lateMs = [400, 2, 10, 10, 50, 1_500];
/** The possible durations for which a `compaction` fault pauses or cuts off a reader. */
const awayMs = [4_000, 100, 400, 1_500];
/** The longest ordinary pause. A longer one is managed by a `LongPause`. */
const pauseMsMax = 140_000;
const fates: Readonly<Record<Fate, string>> = {
  done: 'but the write is applied',
  lost: 'and the write is not applied',
  late: 'but the write is applied later',
};

/** Called at the end of every store call. Returns true to unregister itself. */
type CallListener = (thread: SimThread, traits: CallTraits, result: 'ok' | 'failed') => boolean;

/** A fault together with the call that it targets. `prng` picks the fault's details. */
interface Hit extends DrawnFault, Attempt {
  readonly prng: Prng;
  readonly onEffect: () => void;
}

export class Injector {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #log: FaultLog;
  readonly #clients: ClientFaults;
  readonly #listeners = new Set<CallListener>();
  #longPauses: LongPause[] = [];

  constructor(bed: TestBed, log: FaultLog) {
    this.#bed = bed;
    this.#log = log;
    this.#clients = new ClientFaults(bed, log);
  }

  /** Called before each simulation step during which a fault is active. */
  step(): void {
    if (this.#longPauses.length > 0)
      this.#longPauses = this.#longPauses.filter((one) => one.step());
  }

  callEnds(thread: SimThread, traits: CallTraits, result: 'ok' | 'failed'): void {
    for (const listener of this.#listeners)
      if (listener(thread, traits, result)) this.#listeners.delete(listener);
  }

  /** Injects a fault that lasts for the rest of the run: `clock-skew` or `late-expiry`. */
  injectLasting({ variant, choice }: DrawnFault, thread: SimThread): void {
    if (variant.name === 'clock-skew') {
      const prng = this.#bed.world.prng.fork(choice);
      const skewMs = variant.skewMs ?? 0;
      this.#clients.skewClock(thread, choice === 0 ? skewMs : prng.pick(skewsMs));
      return;
    }
    this.#bed.limits.roundsLeases = true;
    this.#log.recordInstant(
      'the TTLs of leases and locks are rounded up to whole seconds (at least 2 s) as on etcd',
    );
  }

  /**
   * Injects a fault that hits a call, and calls `onEffect` when it takes effect. Returns the delay
   * or connection loss, if any, that `CallTracker` must apply when it sends the call.
   */
  inject(fault: DrawnFault & Attempt, onEffect: () => void): CallFault | undefined {
    const { thread, call, traits } = fault;
    const prng = this.#bed.world.prng.fork(fault.choice);
    const hit = { ...fault, prng, onEffect };
    const { name, fate } = fault.variant;
    if (name !== 'compaction') onEffect();
    const named = (): string =>
      `${callText({ ...call, args: call.args.slice(0, 1) })} from ${clientText(thread.id)}`;
    if (name === 'slow-call') {
      const delayMs = Math.min(pick(lateMs, hit), traits.delayMsMax);
      this.#log.recordInstant(`${named()} is delayed by ${roundedText(delayMs)}`, thread.id);
      return { delayMs };
    }
    if (fate !== undefined) {
      this.#log.recordInstant(`${named()} loses its connection, ${fates[fate]}`, thread.id);
      return { loss: { fate, code: prng.pick(lossCodes), lateMs: pick(lateMs, hit) } };
    }
    this.#end(hit, this.#begin(hit));
    return undefined;
  }

  /** Starts a fault of a client, the nodes or the network, and returns a function that heals it. */
  #begin(hit: Hit): Heal | undefined {
    const { thread, variant, prng } = hit;
    const clients = this.#clients;
    switch (variant.name) {
      case 'cut-off':
        return clients.cutOff(thread, this.#lengthMs(hit));
      case 'client-pause':
        return this.#pause(thread, this.#lengthMs(hit));
      case 'lost-reply':
        hit.call.tookEffectAt = thread.nowMs() + 1e-6;
        return void clients.loseReply(thread);
      case 'lease-end':
        return void clients.endLeases(thread);
      case 'client-crash':
        // The client's code is on the stack and has callbacks pending. Stop it from sending now,
        // and report the crash once those have run, so that they do not overlap with a restart.
        thread.halt();
        return void this.#bed.world.time.setTimer(0, () => clients.crash(thread));
      case 'compaction':
        return this.#compactBehind(hit);
      default: {
        if (variant.at === 'write')
          return clients.stopWrites(
            thread,
            variant.name === 'loss' ? 'drop' : 'hold',
            this.#lengthMs(hit),
          );
        const { setup, nodes } = this.#bed.world;
        const target = { seed: setup.seed, size: nodes.length };
        const spec = variant.spec ?? drawNamedFault(variant.name as 'crash', prng, target);
        return this.#injectNodeFault(spec, this.#lengthMs(hit), prng);
      }
    }
  }

  /** Heals a fault early, at the event that its variant names. */
  #end(hit: Hit, heal: Heal | undefined): void {
    if (heal === undefined) return;
    const { lasts, outcome } = hit.variant;
    if (lasts === 'call') {
      const delayMs = outcome === 'late' ? pick(lateMs, hit) : 0;
      this.#listeners.add((_, traits) => {
        if (traits === hit.traits) this.#bed.world.time.setTimer(delayMs, heal);
        return traits === hit.traits;
      });
    } else if (lasts === 'overtaken') {
      // Heal the fault after other clients have made one to three writes. If the victim has a lock,
      // a lease or a key with a TTL, start counting only when another client acquires one.
      const { owns, acquires } = hit.traits;
      let writesLeft = pick([1, 2, 3], hit);
      let isTakenOver = !owns && !acquires;
      this.#listeners.add((thread, traits, result) => {
        if (thread === hit.thread || !traits.writes || result === 'failed') return false;
        isTakenOver ||= traits.acquires;
        if (isTakenOver) writesLeft -= 1;
        if (writesLeft === 0) heal();
        return writesLeft === 0;
      });
    }
  }

  /** The time after which a fault heals at the latest. */
  #lengthMs(hit: Hit): number {
    const { limits } = this.#bed;
    const { name, lasts } = hit.variant;
    if (name === 'restart' || name === 'transfer') return 10;
    if (lasts === 'call') return limits.timeoutOutlastingMs;
    const isBrief = lasts === 'random' && (hit.choice === 0 || hit.prng.chance(0.8));
    if (isBrief) return pick(briefMs, hit);
    return name === 'client-pause'
      ? limits.pauseMs(hit.choice && hit.prng.next(), hit.spanMs)
      : limits.longMs;
  }

  #pause(thread: SimThread, forMs: number): Heal {
    if (forMs <= pauseMsMax) return this.#clients.pause(thread, forMs);
    const pause = new LongPause(this.#bed, this.#clients, thread, forMs);
    this.#longPauses.push(pause);
    return pause.heal;
  }

  /** Pauses or cuts off a reader, and compacts the history shortly before that fault heals. */
  #compactBehind(hit: Hit): Heal {
    const bed = this.#bed;
    const forMs = pick(awayMs, hit);
    bed.world.time.setTimer(0.9 * forMs, () => {
      // Compaction must not break a watch or a scan of the test itself.
      if (bed.test.count('readers') > 0) return;
      hit.onEffect();
      this.#clients.compact().catch((error: unknown) => bed.fail(error));
    });
    return hit.variant.through === 'client-pause'
      ? this.#clients.pause(hit.thread, forMs)
      : this.#clients.cutOff(hit.thread, forMs);
  }

  /** The cluster as a fault target that skips the nodes which the test has crashed or paused. */
  get #target(): FaultTarget {
    const { world, manuallyStoppedNodes } = this.#bed;
    const free = (ids: readonly string[]): string[] =>
      ids.filter((id) => !manuallyStoppedNodes.has(id));
    return {
      status: () => world.status(),
      partition: (shape, options) => world.partition(shape, options),
      link: (options) => world.link(options),
      transferLeadership: (to) => world.transferLeadership(to),
      disk: (ids, faults) => world.disk(ids, faults),
      pause: (ids) => world.pause(free(ids)),
      resume: (ids) => world.resume(free(ids)),
      crash: (ids) => world.crash(free(ids)),
      restart: (ids) => world.restart(free(ids)),
    };
  }

  #injectNodeFault(fault: FaultSpec, forMs: number, prng: Prng): Heal {
    let heal: Heal | undefined;
    const nemesis: Nemesis = new Nemesis({
      target: this.#target,
      clock: this.#bed.world.time,
      plan: [{ at: 0, until: forMs, fault }],
      prng,
      onFault: ({ what, victims }) => {
        if (what !== 'begins') return;
        heal = this.#log.begin(faultSentence(fault, victims), forMs, () => nemesis.stop(), {
          nodes: victims.nodes,
          links: victims.links.map(({ source, destination }) => [source, destination]),
          isCut: fault.kind === 'partition',
          isTimed: fault.kind !== 'transfer',
        });
      },
    });
    nemesis.schedule();
    return () => heal?.();
  }
}

/**
 * Picks one of a fault's possible details. A fault that is not part of a combination has a `choice`
 * of 0 and gets the first option, which is the most likely to reveal a bug.
 */
function pick<T>(options: readonly T[], { choice, prng }: Hit): T {
  return choice === 0 ? (options[0] as T) : prng.pick(options);
}
