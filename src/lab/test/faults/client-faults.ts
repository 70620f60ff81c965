/**
 * Implements the faults that `simulate` can inject into a named client, which is one simulated
 * application process started by `sim.run`: partitions, pauses, lost responses, revoked leases,
 * clock skew, history compaction and crashes.
 *
 * Both the seed's random faults and manual calls such as `sim.cutOff` use this class. Every fault
 * is recorded in a `FaultLog`.
 */
import { RaftError } from '../../../base/errors.ts';
import { isolate } from '../../../network/partition.ts';
import type { Rule } from '../../../network/rule.ts';
import { clientFrame } from '../../../protocol/frames.ts';
import { frameName } from '../../../replica/wire.ts';
import { clientSubject, clientText } from '../calls/call.ts';
import type { StoreCluster } from '../stores/store-cluster.ts';
import type { TestBed } from '../test-bed.ts';
import type { SimThread } from '../thread.ts';
import { type FaultLog, type Heal, roundedText } from './fault-log.ts';

const responses = [clientFrame.writeResponse, clientFrame.partOfResponse].map(frameName);

/**
 * Injects client faults. Where a method takes `forMs`, the fault heals after that time. With
 * `Infinity`, it lasts until the returned function is called.
 */
export class ClientFaults {
  /** The shared state of the current run. */
  readonly #bed: TestBed;
  readonly #log: FaultLog;

  constructor(bed: TestBed, log: FaultLog) {
    this.#bed = bed;
    this.#log = log;
  }

  /**
   * Drops all messages between the client and the nodes. The client is also made _silent_: the
   * nodes treat it as unreachable, so its leases expire.
   */
  cutOff(thread: SimThread, forMs: number): Heal {
    const cut = this.#bed.stores.onEveryNetwork(thread.id, ({ wiring, members }) =>
      wiring.network.partition(isolate(members.ids, [thread.id]), { mode: 'drop' }),
    );
    const endSilence = thread.silenceName();
    const undo = (): void => {
      cut.release();
      endSilence();
    };
    const text = `${clientText(thread.id)} is cut off from the nodes`;
    return this.#log.begin(text, forMs, undo, { client: thread.id });
  }

  pause(thread: SimThread, forMs: number): Heal {
    const text = `${clientText(thread.id)} is paused`;
    return this.#log.begin(text, forMs, thread.pause(), { client: thread.id });
  }

  /**
   * Lets the write that the client is sending take effect, but drops the responses to it until the
   * call has given up.
   */
  loseReply(thread: SimThread): void {
    const between = { from: 'nodes', to: thread.id };
    const rule = this.#install(thread, { between, kinds: responses, effect: { kind: 'drop' } });
    const text = `the response to a write by ${clientText(thread.id)} is lost`;
    const heal = this.#log.begin(text, this.#bed.limits.longMs, () => rule.release(), {
      client: thread.id,
      isTimed: false,
    });
    thread.whenIdle.push(heal);
  }

  /** Drops the client's writes in the network, or holds them back until the fault heals. */
  stopWrites(thread: SimThread, kind: 'drop' | 'hold', forMs: number): Heal {
    const between = { from: thread.id, to: 'nodes' };
    const kinds = [frameName(clientFrame.write)];
    const rule = this.#install(thread, { between, kinds, effect: { kind } });
    const how = kind === 'drop' ? 'lost' : 'delayed';
    const text = `the writes of ${clientText(thread.id)} are ${how} in the network`;
    return this.#log.begin(text, forMs, () => rule.release(), { client: thread.id });
  }

  #install({ id }: SimThread, rule: Rule): { release(): void } {
    return this.#bed.stores.onEveryNetwork(id, ({ wiring }) => wiring.network.install(rule));
  }

  endLeases(thread: SimThread): void {
    const text = `the leases and locks of ${clientText(thread.id)} are revoked`;
    this.#log.recordInstant(text, thread.id);
    thread.revokeLeases();
  }

  /** Sets the client's wall clock ahead by `byMs` from now on, or behind if it is negative. */
  skewClock(thread: SimThread, byMs: number): void {
    const how = `${roundedText(Math.abs(byMs))} ${byMs < 0 ? 'behind' : 'ahead'}`;
    this.#log.recordInstant(`the wall clock of ${clientText(thread.id)} is ${how}`, thread.id);
    thread.skewMs = byMs;
  }

  /** Discards the change history of every store up to its current revision. */
  async compact(): Promise<void> {
    this.#log.recordInstant("the store's change history is compacted");
    await Promise.all(this.#bed.stores.clusters.map((cluster) => this.#compact(cluster)));
  }

  async #compact({ operator, leader }: StoreCluster): Promise<void> {
    const { store } = operator;
    const revision = leader?.machine.revision ?? (await store.atomic().commit()).revision;
    try {
      if (revision > 0) await store.compact(revision);
    } catch (error) {
      // Someone else may already have compacted this far.
      if ((error as RaftError).code !== 'RAFT_COMPACTED') throw error;
    }
  }

  /**
   * Kills the client: none of its code runs again, and its pending runs reject. The nodes see only
   * that it has become unreachable.
   */
  crash(thread: SimThread): void {
    if (thread.hasCrashed) return;
    this.#log.recordInstant(`${clientText(thread.id)} crashes`, thread.id);
    thread.pause();
    thread.hasCrashed = true;
    this.#bed.stores.locations.closeAllOf(thread);
    const text =
      `${clientSubject(thread.id)} was crashed by a ` +
      'simulated fault before its sim.run() finished.';
    const error = new RaftError('RAFT_STOPPED', text, {
      details: { outcome: 'unknown', client: thread.id },
    });
    for (const crashed of thread.runs) crashed(error);
    this.#bed.world.requestFlush();
  }
}
