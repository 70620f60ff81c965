/** What can be done to a named client, by a seed or by hand. */
import { RaftError } from '../../../base/errors.js';
import { isolate } from '../../../network/partition.js';
import { clientFrame } from '../../../protocol/frames.js';
import { frameName } from '../../../replica/wire.js';
import type { TestBed } from '../test-bed.js';
import type { SimThread } from '../thread.js';
import { type FaultLog, type Heal, roundedText } from './fault-log.js';

const replies = [clientFrame.writeReply, clientFrame.partOfReply].map(frameName);

/** Each method takes `forMs`: `Infinity` lasts until the result is called. */
export class ClientFaults {
  readonly #bed: TestBed;
  readonly #log: FaultLog;

  constructor(bed: TestBed, log: FaultLog) {
    this.#bed = bed;
    this.#log = log;
  }

  cutOff(thread: SimThread, forMs: number): Heal {
    const { wiring, members } = this.#bed.world;
    const cut = wiring.network.partition(isolate(members.ids, [thread.id]), { mode: 'drop' });
    const speak = thread.silenceName();
    const undo = (): void => {
      cut.release();
      speak();
    };
    return this.#log.begin(`${thread.id} is cut off`, forMs, undo, { client: thread.id });
  }

  pause(thread: SimThread, forMs: number): Heal {
    return this.#log.begin(`${thread.id} is paused`, forMs, thread.pause(), { client: thread.id });
  }

  /** The next write is done, but no answer to it arrives until its call has given up. */
  loseReply(thread: SimThread): void {
    thread.beforeWrite.push(() => {
      const between = { from: 'nodes', to: thread.id };
      const { network } = this.#bed.world.wiring;
      const rule = network.install({ between, kinds: replies, effect: { kind: 'drop' } });
      const text = `the reply to a write of ${thread.id} is lost`;
      const heal = this.#log.begin(text, this.#bed.limits.longMs, () => rule.release(), {
        client: thread.id,
        isTimed: false,
      });
      thread.whenIdle.push(heal);
    });
  }

  endLeases(thread: SimThread): void {
    this.#log.once(`the leases and locks of ${thread.id} end`, thread.id);
    thread.endLeases();
  }

  /** `Date` of this thread is ahead from now on, or behind if `byMs` is negative. */
  skewClock(thread: SimThread, byMs: number): void {
    const how = `${roundedText(Math.abs(byMs))} ${byMs < 0 ? 'behind' : 'ahead'}`;
    this.#log.once(`the clock of ${thread.id} is ${how}`, thread.id);
    thread.skewMs = byMs;
  }

  async compact(): Promise<void> {
    const { operator, leader } = this.#bed;
    this.#log.once('the history is compacted');
    const { store } = operator;
    const revision = leader?.machine.revision ?? (await store.atomic().commit()).revision;
    try {
      if (revision > 0) await store.compact(revision);
    } catch (error) {
      // Somebody else has compacted as much.
      if ((error as RaftError).code !== 'RAFT_COMPACTED') throw error;
    }
  }

  /** Nothing of it runs again. The nodes see only that it is silent. */
  crash(thread: SimThread): void {
    if (thread.hasCrashed) return;
    this.#log.once(`${thread.id} crashes`, thread.id);
    thread.pause();
    thread.hasCrashed = true;
    const error = new RaftError('RAFT_STOPPED', `${thread.id} has crashed`, {
      details: { outcome: 'unknown', client: thread.id },
    });
    for (const crashed of thread.runs) crashed(error);
    this.#bed.world.stir();
  }
}
