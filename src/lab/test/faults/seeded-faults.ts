/**
 * Injects the random faults in one run of `simulate`.
 *
 * The simulated clients report injection points (`fault-hooks.ts`): events at which a fault may
 * begin, such as making a call or receiving a message. For each point, `SeededFaults` gets an id
 * and a rank, which counts the similar points so far (`injection-points.ts`). It then asks its
 * `FaultSource` which faults to start (`draw.ts`), and applies them:
 *
 * - client faults through `ClientFaults`;
 * - node and network faults through a `Nemesis`, the fault scheduler, with a single planned fault;
 * - etcd-only faults by returning them to the store call, or by adjusting clocks and TTLs.
 *
 * `begun` collects the faults, so that a failing run can be replayed with a subset of them. Most
 * faults are skipped while `features.isSparing`, that is, while a library such as the queue
 * protects work that one more fault would fail permanently.
 */
import { assertNever } from '../../../base/errors.js';
import type { FaultSpec } from '../../faults/fault.js';
import { type FaultTarget, Nemesis } from '../../faults/nemesis.js';
import { faultSentence } from '../../faults/sentence.js';
import { type BegunCall, callText, clientText } from '../calls/call.js';
import { type Fate, lossCodes } from '../calls/lost-connection.js';
import type { TestBed } from '../test-bed.js';
import type { SimThread } from '../thread.js';
import { ClientFaults } from './client-faults.js';
import type { DrawnFault, FaultSource, InjectionPoint } from './draw.js';
import type { CallFaults, CallRisks, FaultHooks } from './fault-hooks.js';
import { FaultLog, roundedText } from './fault-log.js';
import { InjectionPoints } from './injection-points.js';
import { LongPause } from './long-pause.js';
import { type ClientFaultName, type EtcdFaultName, isClientFault } from './names.js';

const skewsMs = [50, 2_000, 40_000, 600_000].flatMap((ms) => [ms, -ms]);
const fates: Readonly<Record<Fate, string>> = {
  done: 'but the write is applied',
  lost: 'and the write is not applied',
  late: 'but the write is applied later',
};
/**
 * The variants of a connection loss: what happens to the write, and the error code that the call
 * gets.
 */
const losses = (['done', 'done', 'lost', 'late'] as const).flatMap((fate) =>
  lossCodes.map((code) => ({ fate, code })),
);
/** The longest ordinary pause. A longer one is managed by a `LongPause`. */
const pauseMsMax = 140_000;

export class SeededFaults implements FaultHooks {
  readonly log: FaultLog;
  /** The faults that have been injected so far. */
  readonly begun: DrawnFault[] = [];
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #source: FaultSource;
  readonly #clients: ClientFaults;
  readonly #points = new InjectionPoints();
  #longPauses: LongPause[] = [];
  /** The number of simulation steps during which a random fault was active. */
  #steps = 0;
  /**
   * The virtual time at which the latest stall ends, in ms. A stall is a client pause during which
   * no other client or node fault is generated.
   */
  #stalledUntilMs = 0;

  constructor(bed: TestBed, source: FaultSource) {
    this.#bed = bed;
    this.#source = source;
    this.log = new FaultLog(bed, 'drawn');
    this.#clients = new ClientFaults(bed, this.log);
  }

  /**
   * Called before each simulation step. Returns true if a random fault is active, in which case the
   * step does not count against the application's limit.
   */
  step(): boolean {
    if (this.log.hasNoActiveFault) return false;
    this.#steps += 1;
    if (this.#longPauses.length > 0)
      this.#longPauses = this.#longPauses.filter((one) => one.step());
    return true;
  }

  /**
   * Handles an injection point at which a client sends a message, receives one (`hears`), or has
   * acquired a lock, a lease or a key with a TTL (`holds`).
   */
  moment(thread: SimThread, what: 'sends' | 'hears' | 'holds'): void {
    // Stop adding faults once they have used half as many steps as the application may.
    if (!this.#isActive(thread) || this.#steps > this.#bed.setup.stepsMax / 2) return;
    const { id, rank } = this.#points.next(thread.id, what, thread.lastCall);
    this.#bed.features.countInjectionPoint();
    if (this.#bed.world.time.nowMs() < this.#stalledUntilMs) return;
    const moment: InjectionPoint = {
      id,
      rank,
      client: thread.id,
      isTest: thread === this.#bed.test,
      holds: thread.holdings > 0,
      claims: thread.hasWrittenTtl,
      acts: what !== 'hears' && (thread.holdings > 0 || thread.hasClaimed),
      isUncontested: thread.holdings === 0 && !thread.hasWonClaim,
      writes: what === 'sends' && thread.isLastCallUnsafe,
      reads: thread.count('readers') > 0,
    };
    for (const fault of this.#source(moment)) {
      if (fault.delayMs === 0) this.#begin(fault, thread);
      else this.#bed.world.time.setTimer(fault.delayMs, () => this.#begin(fault, thread));
    }
  }

  /** Decides whether a store call is delayed, and whether it loses its connection. */
  call(thread: SimThread, call: BegunCall, { delayMsMax, mayBreak }: CallRisks): CallFaults {
    thread.lastCall = call;
    thread.isLastCallUnsafe = mayBreak;
    if (thread === this.#bed.test) return { delayMs: 0 };
    const named = (): string =>
      `${callText({ ...call, args: call.args.slice(0, 1) })} from ${clientText(thread.id)}`;
    const slow = delayMsMax > 0 ? this.#drawEtcdFault(thread, 'slow-call', call) : undefined;
    const delayMs = slow ? Math.min(Number(slow.lengthMs), delayMsMax) : 0;
    if (slow) this.log.recordInstant(`${named()} is delayed by ${roundedText(delayMs)}`, thread.id);
    const isBreakable = mayBreak && !this.#bed.features.isSparing;
    const broken = isBreakable ? this.#drawEtcdFault(thread, 'connection-loss', call) : undefined;
    if (broken === undefined) return { delayMs };
    const chosen = { ...pick(losses, broken), lateMs: Number(broken.lengthMs) };
    const loss = call.method === 'transaction' ? { ...chosen, fate: 'done' as const } : chosen;
    this.log.recordInstant(`${named()} loses its connection, ${fates[loss.fate]}`, thread.id);
    return { delayMs, loss };
  }

  /**
   * Decides on clock skew when a client first reads the wall clock, and on late expiry when the
   * application first uses a TTL.
   */
  firstUse(thread: SimThread, name: 'clock-skew' | 'late-expiry'): void {
    const isOfClock = name === 'clock-skew';
    if (this.#bed.isOver || (isOfClock && this.#bed.named.get(thread.id) !== thread)) return;
    const fault = this.#drawEtcdFault(thread, name, undefined);
    if (fault === undefined) return;
    if (isOfClock) {
      this.#clients.skewClock(thread, pick(skewsMs, fault));
      return;
    }
    this.#bed.limits.roundsLeases = true;
    this.log.recordInstant(
      'the TTLs of leases and locks are rounded up to whole seconds (at least 2 s) as on etcd',
    );
  }

  /**
   * Counts an injection point for one etcd-only fault, and returns the fault if it occurs there.
   */
  #drawEtcdFault(
    thread: SimThread,
    only: EtcdFaultName,
    call: BegunCall | undefined,
  ): DrawnFault | undefined {
    const { id, rank } = this.#points.next(thread.id, only, call);
    if (!this.#bed.isOnEtcd && this.#bed.setup.faultsIfOnEtcd.includes(only)) return undefined;
    const [fault] = this.#source({ id, rank, only });
    if (fault !== undefined) this.begun.push(fault);
    return fault;
  }

  /**
   * Whether the client is still working, and so can get faults. Its calls and timers may outlive
   * its `sim.run`.
   */
  #isActive(thread: SimThread): boolean {
    // The test itself triggers faults only until it names a client, so that a test without
    // `sim.run` gets faults too.
    if (thread === this.#bed.test) return this.#bed.named.size === 0;
    return !thread.hasCrashed && thread.runs.size + thread.calls.size + thread.timers.size > 0;
  }

  #begin(fault: DrawnFault, thread: SimThread): void {
    if (!this.#isActive(thread) || this.#bed.features.isSparing) return;
    this.begun.push(fault);
    const { name, lengthMs, spec } = fault;
    const forMs = lengthMs === 'long' ? this.#longMs(fault) : lengthMs;
    if (fault.isStall) this.#stalledUntilMs = this.#bed.world.time.nowMs() + forMs;
    if (isClientFault(name)) this.#injectClientFault(name, thread, forMs);
    else if (spec !== undefined) this.#injectNodeFault(spec, forMs, String(fault.choice));
  }

  #longMs({ name, choice, isStall }: DrawnFault): number {
    const { limits } = this.#bed;
    return name === 'client-pause' ? limits.pauseMs(choice, { isStall }) : limits.longMs;
  }

  #injectClientFault(name: ClientFaultName, thread: SimThread, forMs: number): unknown {
    const clients = this.#clients;
    switch (name) {
      case 'cut-off':
        return clients.cutOff(thread, forMs);
      case 'client-pause':
        if (forMs <= pauseMsMax) return clients.pause(thread, forMs);
        return this.#longPauses.push(new LongPause(this.#bed, clients, thread, forMs));
      case 'lost-reply':
        return clients.loseReply(thread);
      case 'lease-end':
        return clients.endLeases(thread);
      case 'client-crash':
        return clients.crash(thread);
      case 'compaction':
        // Compaction must not break a watch or a scan of the test itself.
        if (this.#bed.test.count('readers') > 0) return undefined;
        return clients.compact().catch((error: unknown) => this.#bed.fail(error));
      default:
        return assertNever(name);
    }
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

  #injectNodeFault(fault: FaultSpec, forMs: number, label: string): void {
    const { world } = this.#bed;
    const nemesis: Nemesis = new Nemesis({
      target: this.#target,
      clock: world.time,
      plan: [{ at: 0, until: forMs, fault }],
      prng: world.prng.fork(label),
      onFault: ({ what, victims }) => {
        if (what !== 'begins') return;
        this.log.begin(faultSentence(fault, victims), forMs, () => nemesis.stop(), {
          nodes: victims.nodes,
          links: victims.links.map(({ source, destination }) => [source, destination]),
          isCut: fault.kind === 'partition',
          isTimed: fault.kind !== 'transfer',
        });
      },
    });
    nemesis.schedule();
  }
}

function pick<T>(forms: readonly T[], { choice }: DrawnFault): T {
  return forms[Math.floor(choice * forms.length)] as T;
}
