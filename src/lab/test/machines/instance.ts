/**
 * Wraps one instance of a user's state machine for the determinism checks of `simulate`, which
 * replay recorded commands outside the simulated cluster. The wrapper calls each method in a
 * controlled `Environment` (clock, timers and random numbers), captures the result for comparison,
 * and accounts for the cost.
 */
import { RaftError } from '../../../base/errors.ts';
import { Prng } from '../../../base/prng.ts';
import { bufferOf } from '../../../protocol/bytes.ts';
import type { Machine } from '../../../protocol/custom-machine.ts';
import { type MachineFunction, requireSynchronous } from '../../../protocol/synchronous.ts';
import { ApplyContext } from '../../../state-machine/apply-context.ts';
import { MachineHost } from '../../../state-machine/machine-host.ts';
import { piecesOf } from '../../../state-machine/machine-snapshot.ts';
import { messageOf } from '../simulation-error.ts';
import { decode, type MachineResponse, responseOf } from './compare.ts';
import { Environment, type Input, type Inputs } from './environment.ts';
import type { Command } from './history.ts';

/** Creates state machines and accounts for the work that they do. */
export interface InstanceFactory extends Inputs {
  /** The inputs that any instance has used so far. */
  readonly usedInputs: ReadonlySet<Input>;
  make(): Machine;
  /** Adds to the cost of the checks. Each call costs 1, and so does each KiB of data. */
  spend(cost: number): void;
}

/**
 * A state machine under replay. All methods throw `RAFT_MACHINE_FAILED` if the state machine
 * returns a promise, or if its `snapshot` or `restore` throws.
 */
export class Instance {
  readonly environment: Environment;
  /** Whether the latest snapshot was an iterable of pieces instead of a single buffer. */
  hasPieces = false;
  /** The latest error that `apply` or `query` threw. */
  thrown: unknown;
  /** Whether the latest call of the state machine threw. */
  hasThrown = false;
  readonly #maker: InstanceFactory;
  readonly #machine: Machine;
  /** Whether no method has run since the state was created or restored. */
  #isUnused = true;

  constructor(maker: InstanceFactory, clockOffsetMs?: number) {
    this.#maker = maker;
    this.environment = new Environment(maker, clockOffsetMs);
    this.#machine = this.#call('createStateMachine', () => maker.make());
  }

  /**
   * Applies a recorded command. `context.random` returns the recorded numbers, and then a sequence
   * that depends only on the log index.
   */
  apply({ bytes, index, nowMs, version, draws }: Command): MachineResponse {
    const recorded = draws.values();
    let further: Prng | undefined;
    const random = (): number => {
      further ??= new Prng(index);
      return recorded.next().value ?? further.next();
    };
    const context = new ApplyContext(nowMs, version, random);
    return this.#respond('apply', () => this.#machine.apply(decode(bytes), index, context), nowMs);
  }

  query(encodedQuery: Buffer): MachineResponse {
    // A state machine may open its database on first use, under a random name. Queries get the same
    // random numbers on all instances, so take a snapshot to trigger that first use outside a
    // query.
    if (this.#isUnused && this.#maker.usedInputs.has('random')) this.snapshot();
    return this.#respond('query', () => this.#machine.query(decode(encodedQuery)));
  }

  snapshot(): Buffer {
    return this.beginSnapshot()();
  }

  /** Reads the first piece, as a node does. The returned function completes the snapshot. */
  beginSnapshot(): () => Buffer {
    const pieces = this.#pieces();
    const first = this.#callOrFail('snapshot', () => pieces.next().value ?? Buffer.alloc(0));
    return () => this.#callOrFail('snapshot', () => Buffer.concat([first, ...pieces]));
  }

  restore(snapshot: Buffer): void {
    const { version } = new MachineHost(this.#machine);
    const bytes = bufferOf(new Uint8Array(snapshot));
    this.#maker.spend(bytes.length / 1024);
    const result = this.#callOrFail('restore', () =>
      this.#machine.restore(bytes, version || undefined),
    );
    requireSynchronous('restore', result);
  }

  *#pieces(): Generator<Buffer, undefined> {
    const snapshot = this.#machine.snapshot();
    this.hasPieces = !(snapshot instanceof Uint8Array);
    for (const piece of piecesOf(snapshot)) yield Buffer.from(piece);
  }

  #respond(method: MachineFunction, call: () => unknown, logTimeMs?: number): MachineResponse {
    const response = (): MachineResponse => {
      let result: unknown;
      try {
        result = call();
      } catch (thrown) {
        this.thrown = thrown;
        this.hasThrown = true;
        return 'throws';
      }
      requireSynchronous(method, result);
      return responseOf(() => result);
    };
    return this.#call(method, response, logTimeMs);
  }

  #callOrFail<T>(method: MachineFunction, call: () => T): T {
    try {
      return this.#call(method, call);
    } catch (cause) {
      this.hasThrown = true;
      throw new RaftError(
        'RAFT_MACHINE_FAILED',
        `${method}() threw an error: ${messageOf(cause)}`,
        {
          cause,
        },
      );
    }
  }

  #call<T>(method: MachineFunction, call: () => T, logTimeMs?: number): T {
    this.#isUnused = method === 'createStateMachine' || method === 'restore';
    this.hasThrown = false;
    const result = this.environment.run(method, call, logTimeMs);
    this.#maker.spend(1 + (Buffer.isBuffer(result) ? result.length / 1024 : 0));
    return result;
  }
}
