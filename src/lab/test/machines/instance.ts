/** An instance of a custom state machine for replays. It runs outside the simulated cluster. */
import { RaftError } from '../../../errors.js';
import { Prng } from '../../../prng.js';
import { bufferOf } from '../../../protocol/bytes.js';
import type { Machine } from '../../../protocol/custom-machine.js';
import { type MachineFunction, requireSynchronous } from '../../../protocol/synchronous.js';
import { MachineHost } from '../../../store/machine-host.js';
import { piecesOf } from '../../../store/machine-snapshot.js';
import { messageOf } from '../simulation-error.js';
import { decode, type Reply, replyOf } from './compare.js';
import { type ClockOffsets, Environment, type Inputs, type LogPosition } from './environment.js';
import type { Command } from './history.js';

/** Creates state machines and accounts for the work that they do. */
export interface Maker extends Inputs {
  make(): Machine;
  /** Each call costs 1, and so does each KiB of data. */
  spend(cost: number): void;
}

/**
 * All methods throw `RAFT_MACHINE_FAILED` if the state machine returns a promise, or if its
 * `snapshot` or `restore` throws.
 */
export class Instance {
  readonly environment: Environment;
  /** Whether the latest snapshot was an iterable. */
  hasPieces = false;
  /** The latest error that `apply` or `query` threw. */
  thrown: unknown;
  readonly #maker: Maker;
  readonly #machine: Machine;

  constructor(maker: Maker, clockOffsets: ClockOffsets = {}) {
    this.#maker = maker;
    this.environment = new Environment(maker);
    this.environment.clockOffsets = clockOffsets;
    this.#machine = this.#call('createStateMachine', () => maker.make());
  }

  apply(command: Command): Reply {
    const { bytes, index, nowMs, version, draws } = command;
    const recorded = draws.values();
    let further: Prng | undefined;
    const random = (): number => {
      further ??= new Prng(index);
      return recorded.next().value ?? further.next();
    };
    const context = { nowMs, version, random };
    return this.#reply('apply', () => this.#machine.apply(decode(bytes), index, context), command);
  }

  query(question: Buffer): Reply {
    const reply = this.#reply('query', () => this.#machine.query(decode(question)));
    return this.environment.hasDrawnRandom ? 'is random' : reply;
  }

  snapshot(): Buffer {
    return this.beginSnapshot()();
  }

  /** Reads the first piece, as a node does. The returned function completes the snapshot. */
  beginSnapshot(): () => Buffer {
    const pieces = this.#pieces();
    const first = this.#must('snapshot', () => pieces.next().value ?? Buffer.alloc(0));
    return () => this.#must('snapshot', () => Buffer.concat([first, ...pieces]));
  }

  restore(snapshot: Buffer): void {
    const { version } = new MachineHost(this.#machine);
    const bytes = bufferOf(new Uint8Array(snapshot));
    this.#maker.spend(bytes.length / 1024);
    const result = this.#must('restore', () => this.#machine.restore(bytes, version || undefined));
    requireSynchronous('restore', result);
  }

  *#pieces(): Generator<Buffer, undefined> {
    const snapshot = this.#machine.snapshot();
    this.hasPieces = !(snapshot instanceof Uint8Array);
    for (const piece of piecesOf(snapshot)) yield Buffer.from(piece);
  }

  #reply(method: MachineFunction, call: () => unknown, position?: LogPosition): Reply {
    const reply = (): Reply => {
      let result: unknown;
      try {
        result = call();
      } catch (thrown) {
        this.thrown = thrown;
        return 'throws';
      }
      requireSynchronous(method, result);
      return replyOf(() => result);
    };
    return this.#call(method, reply, position);
  }

  #must<T>(method: MachineFunction, call: () => T): T {
    try {
      return this.#call(method, call);
    } catch (cause) {
      throw new RaftError('RAFT_MACHINE_FAILED', `${method} throws: ${messageOf(cause)}`, {
        cause,
      });
    }
  }

  #call<T>(method: MachineFunction, call: () => T, position?: LogPosition): T {
    const result = this.environment.run(method, call, position);
    this.#maker.spend(1 + (Buffer.isBuffer(result) ? result.length / 1024 : 0));
    return result;
  }
}
