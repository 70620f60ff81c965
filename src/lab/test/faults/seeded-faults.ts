/** Carries out the faults of a seed, each at its moment. */
import { assertNever } from '../../../errors.js';
import type { FaultSpec } from '../../faults/fault.js';
import { type FaultTarget, Nemesis } from '../../faults/nemesis.js';
import { faultSentence } from '../../faults/sentence.js';
import type { TestBed } from '../test-bed.js';
import type { SimThread } from '../thread.js';
import { ClientFaults } from './client-faults.js';
import type { DrawnFault, FaultSource } from './draw.js';
import { FaultLog } from './fault-log.js';
import { type ClientFaultName, isOfClient } from './names.js';

export class SeededFaults {
  readonly log: FaultLog;
  /** Those whose time has come. */
  readonly begun: DrawnFault[] = [];
  readonly #bed: TestBed;
  readonly #source: FaultSource;
  readonly #clients: ClientFaults;

  constructor(bed: TestBed, source: FaultSource) {
    this.#bed = bed;
    this.#source = source;
    this.log = new FaultLog(bed, 'drawn');
    this.#clients = new ClientFaults(bed, this.log);
  }

  /** A thread is about to send or to hear something. */
  moment(thread: SimThread): void {
    if (!this.#isAtWork(thread)) return;
    thread.moments += 1;
    const stakes = {
      isTest: thread === this.#bed.test,
      holds: thread.holdings > 0,
      reads: thread.store.counters.readers > 0,
    };
    for (const fault of this.#source(thread.id, thread.moments, stakes)) {
      if (fault.delayMs === 0) this.#begin(fault, thread);
      else this.#bed.world.time.setTimer(fault.delayMs, () => this.#begin(fault, thread));
    }
  }

  /** A client that has finished gets no fault. Its work may outlive `sim.run`. */
  #isAtWork(thread: SimThread): boolean {
    // The test counts only until it has named a client. So one without any has faults, too.
    if (thread === this.#bed.test) return this.#bed.named.size === 0;
    return !thread.hasCrashed && thread.runs.size + thread.calls.size + thread.timers.size > 0;
  }

  #begin(fault: DrawnFault, thread: SimThread): void {
    if (!this.#isAtWork(thread)) return;
    this.begun.push(fault);
    const { name, lengthMs, spec } = fault;
    const forMs = lengthMs === 'long' ? this.#clients.longMs(thread) : lengthMs;
    if (isOfClient(name)) this.#hurtClient(name, thread, forMs);
    else if (spec !== undefined) this.#hurtNodes(spec, forMs, `${thread.id} ${fault.moment}`);
  }

  #hurtClient(name: ClientFaultName, thread: SimThread, forMs: number): unknown {
    const clients = this.#clients;
    switch (name) {
      case 'cut-off':
        return clients.cutOff(thread, forMs);
      case 'client-pause':
        return clients.pause(thread, forMs);
      case 'lost-reply':
        return clients.loseReply(thread);
      case 'lease-end':
        return clients.endLeases(thread);
      case 'client-crash':
        return clients.crash(thread);
      case 'compaction':
        // It must not hit a watch or a scan of the test itself.
        if (this.#bed.test.store.counters.readers > 0) return undefined;
        return clients.compact().catch((error: unknown) => this.#bed.fail(error));
      default:
        return assertNever(name);
    }
  }

  /** The cluster, without the nodes that the test has crashed or paused. */
  get #target(): FaultTarget {
    const { world, held } = this.#bed;
    const free = (ids: readonly string[]): string[] => ids.filter((id) => !held.has(id));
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

  #hurtNodes(fault: FaultSpec, forMs: number, label: string): void {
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
