/**
 * Connects one run of `simulate` to its random faults.
 *
 * The simulated clients report their calls (`fault-hooks.ts`). `SeededFaults` turns each one into
 * an _injection point_ (an event at which a fault may begin), asks its `FaultSource` whether the
 * point gets a fault (`plan.ts`), and starts that fault at the right moment of the call
 * (`injector.ts`).
 *
 * `begun` collects the faults, so that a failing run can be replayed with a subset of them. No
 * fault begins while `features.isSparing`, that is, while a library such as the queue protects work
 * that one more fault would fail permanently.
 */
import { type BegunCall, isWrite } from '../calls/call.ts';
import { type CallTraits, keyGroupsOf } from '../calls/call-traits.ts';
import type { Coverage } from '../coverage.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import type { DrawnFault, FaultSource } from './drawn-fault.ts';
import type { CallFault, FaultHooks } from './fault-hooks.ts';
import { FaultLog } from './fault-log.ts';
import { type InjectionPoint, InjectionPoints } from './injection-points.ts';
import { Injector } from './injector.ts';
import { isOnTarget, wasUnaffected } from './outcomes.ts';
import type { Survey } from './survey.ts';

/** The source of a run's faults, and the optional recorders of its calls. */
export interface FaultSetup {
  readonly faults: FaultSource;
  readonly survey?: Survey | undefined;
  readonly coverage?: Coverage | undefined;
}

export class SeededFaults implements FaultHooks {
  readonly log: FaultLog;
  /** The faults that have been injected so far. */
  readonly begun: DrawnFault[] = [];
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #setup: FaultSetup;
  readonly #injector: Injector;
  readonly #points = new InjectionPoints();
  /**
   * For each pending call whose outcome has been counted in the coverage: a function that removes
   * that count if the fault did not affect the call.
   */
  readonly #recounts = new WeakMap<CallTraits, () => void>();
  /** The number of simulation steps during which a random fault was active. */
  #steps = 0;

  constructor(bed: TestBed, setup: FaultSetup) {
    this.#bed = bed;
    this.#setup = setup;
    this.log = new FaultLog(bed, 'drawn');
    this.#injector = new Injector(bed, this.log);
  }

  /**
   * Called before each simulation step. Returns true if a random fault is active, in which case the
   * step does not count against the application's limit.
   */
  step(): boolean {
    if (this.log.hasNoActiveFault) return false;
    this.#steps += 1;
    this.#injector.step();
    return true;
  }

  callBegins(thread: SimThread, call: BegunCall, traits: CallTraits): CallFault | undefined {
    const previous = thread.lastCall;
    if (previous?.endedAtMs !== undefined)
      previous.traits.gapMs = call.begunAt - previous.endedAtMs;
    else if (previous !== undefined) previous.traits.isOverlapped = true;
    // The test and the clients may share a call site. Give the test's calls a separate kind, so
    // that they do not get faults that target the clients.
    const kind = `${traits.isTest ? 'test ' : ''}${this.#points.kindOf(call)}`;
    thread.lastCall = { kind, traits };
    const point = this.#points.next(thread.id, kind, traits, call);
    const countOutcome = this.#setup.coverage?.countCall(point, call);
    this.#bed.features.countInjectionPoint();
    const fault = this.#draw(point);
    if (fault === undefined) return undefined;
    return this.#schedule(fault, thread, call, () => {
      if (this.#bed.isOver || thread.hasCrashed || this.#bed.features.isSparing) return undefined;
      this.begun.push(fault);
      const attempt = { ...fault, thread, call, traits };
      const isCounted = isOnTarget(attempt, this.#bed);
      return this.#injector.inject(attempt, () => {
        if (!isCounted) return;
        countOutcome?.(fault.variant, 1);
        this.#recounts.set(traits, () => {
          if (wasUnaffected(attempt)) countOutcome?.(fault.variant, -1);
        });
      });
    });
  }

  callEnds(thread: SimThread, call: BegunCall, traits: CallTraits, result: 'ok' | 'failed'): void {
    if (thread.lastCall?.traits === traits) thread.lastCall.endedAtMs = thread.nowMs();
    traits.hasFailed = result === 'failed';
    if (traits.hasFailed) this.#points.addFailure(call);
    if (call.method === 'transaction') {
      traits.groups = keyGroupsOf(call);
      if (!traits.hasFailed && !call.steps?.some(isWrite))
        [traits.writes, traits.fates] = [false, []];
    }
    this.#recounts.get(traits)?.();
    this.#setup.survey?.addAccess(thread.id, traits, thread.nowMs());
    this.#injector.callEnds(thread, traits, result);
  }

  /**
   * Decides on clock skew when a client first reads the wall clock, and on late expiry when the
   * application first uses a TTL.
   */
  firstUse(thread: SimThread, subject: 'wall clock' | 'first TTL'): void {
    const { isOver, named } = this.#bed;
    if (isOver || (subject === 'wall clock' && named.get(thread.id) !== thread)) return;
    const fault = this.#draw(this.#points.next(thread.id, subject, subject));
    if (fault === undefined) return;
    this.begun.push(fault);
    this.#injector.injectLasting(fault, thread);
  }

  #draw(point: InjectionPoint): DrawnFault | undefined {
    this.#setup.survey?.add(point);
    // Stop adding faults once they have used half as many steps as the application may.
    return this.#steps > this.#bed.setup.stepsMax / 2 ? undefined : this.#setup.faults(point);
  }

  /** Calls `begin` at the moment of the call at which its fault is due. */
  #schedule(
    { variant, delayMs, choice, expectsWrite }: DrawnFault,
    thread: SimThread,
    call: BegunCall,
    begin: () => CallFault | undefined,
  ): CallFault | undefined {
    const { time, prng, setup } = this.#bed.world;
    switch (variant.at) {
      case 'before': {
        // A transaction is most vulnerable between its callback and its commit, so stop the client
        // there. A read-only transaction has no commit, so stop it before its reads.
        const stopsClient = ['client-pause', 'client-crash', 'lease-end'].includes(variant.name);
        return call.method === 'transaction' && expectsWrite && stopsClient
          ? { beforeCommit: begin }
          : begin();
      }
      case 'write':
        thread.beforeWrite.push(begin);
        return {
          // A call may end without a write, for example a transaction that only reads.
          after: () => {
            const at = thread.beforeWrite.indexOf(begin);
            if (at >= 0) thread.beforeWrite.splice(at, 1);
            return false;
          },
        };
      case 'during':
        // A call takes four hops: to the leader, to a follower, and back.
        time.setTimer(2 * setup.options.latencyMs.maxMs * prng.fork(choice).next(), begin);
        return undefined;
      case 'after':
        return {
          after: () => {
            begin();
            return thread.isPaused;
          },
        };
      case 'between':
        return {
          after: () => {
            time.setTimer(delayMs, begin);
            return false;
          },
        };
    }
  }
}
