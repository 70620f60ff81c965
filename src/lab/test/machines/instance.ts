/** An instance of a custom machine that belongs to no node. Nothing that it does reaches a seed. */
import { RaftError } from '../../../errors.js';
import { Prng } from '../../../prng.js';
import type { Machine } from '../../../protocol/custom-machine.js';
import { MachineHost } from '../../../store/machine-host.js';
import { type Surroundings, within } from '../ambient/context.js';
import { messageOf } from '../simulation-error.js';
import { decode, type Reply, replyOf } from './compare.js';
import { type Command, Context } from './history.js';

/** What makes instances, and what they have cost: 1 for a call, and 1 for each KiB. */
export interface Maker {
  readonly make: () => Machine;
  cost: number;
}

const nothing: Disposable = { [Symbol.dispose]: () => {} };
const startMs = Date.UTC(2030, 0);

export class Instance {
  /** How much later its `apply` runs. It then also gets other numbers from `Math.random`. */
  lateMs = 0;
  /** Whether its last snapshot was an iterable. */
  hasPieces = false;
  readonly #maker: Maker;
  readonly #machine: Machine;

  constructor(maker: Maker, madeAtMs = 0) {
    this.#maker = maker;
    this.#machine = this.#call(maker.make, madeAtMs);
  }

  apply({ bytes, index, nowMs, version, draws }: Command): Reply {
    const recorded = draws.values();
    const further = lazyRandom(index);
    const context = new Context({ nowMs, version }, () => recorded.next().value ?? further());
    const apply = (): unknown => this.#machine.apply(decode(bytes), index, context);
    return this.#call(() => replyOf(apply), index + this.lateMs);
  }

  query(question: Buffer): Reply {
    return this.#call(() => replyOf(() => this.#machine.query(decode(question))));
  }

  /** This and the next two methods throw `RAFT_MACHINE_FAILED`. */
  snapshot(): Buffer {
    return this.beginSnapshot()();
  }

  /** Takes the first piece, as a node does. The result takes the others, and returns all. */
  beginSnapshot(): () => Buffer {
    const pieces = this.#pieces();
    const first = this.#must('snapshot', () => pieces.next().value ?? Buffer.alloc(0));
    return () => this.#must('snapshot', () => Buffer.concat([first, ...pieces]));
  }

  restore(snapshot: Buffer): void {
    const { version } = new MachineHost(this.#machine);
    this.#maker.cost += snapshot.length / 1024;
    this.#must('restore', () => this.#machine.restore(Buffer.from(snapshot), version || undefined));
  }

  /** Copies, because a machine may use the memory of a piece for the next one. */
  *#pieces(): Generator<Buffer, undefined> {
    const snapshot = this.#machine.snapshot();
    this.hasPieces = !(snapshot instanceof Uint8Array);
    for (const piece of snapshot instanceof Uint8Array ? [snapshot] : snapshot) {
      if (!(piece instanceof Uint8Array)) throw new TypeError(`it gave a ${typeof piece}`);
      yield Buffer.from(piece);
    }
  }

  #must<T>(method: keyof Machine, call: () => T): T {
    try {
      return this.#call(call);
    } catch (cause) {
      throw new RaftError('RAFT_MACHINE_FAILED', `${method} throws: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  #call<T>(call: () => T, atMs = 0): T {
    const result = within(surroundingsAt(atMs), call);
    this.#maker.cost += 1 + (Buffer.isBuffer(result) ? result.length / 1024 : 0);
    return result;
  }
}

/** The same call of two instances sees the same time and random numbers. No timer fires. */
function surroundingsAt(atMs: number): Surroundings {
  return {
    nowMs: () => atMs,
    calendarMs: () => startMs + atMs,
    random: lazyRandom(atMs),
    setTimer: () => nothing,
    stir: () => {},
    fail: () => {},
    unhandled: new Map(),
    outside: () => nothing,
  };
}

function lazyRandom(seed: number): () => number {
  let prng: Prng | undefined;
  return () => {
    prng ??= new Prng(seed);
    return prng.next();
  };
}
