/** The public types of a client. `embedded-client.ts` has the class. */
import type { BalsaStore } from '../api/balsa-store.js';
import type { ReadOptions, SubmitResult, Value, WriteOptions } from '../api/store.js';
import type { MachineSource, TypedMachineClient } from './typed-machine.js';

/**
 * The store of a cluster in this process, for one thread. `connect` opens a client, and
 * `cluster.client` is the one on the thread of the cluster.
 */
export interface Client<V = Value> extends BalsaStore<V> {
  /**
   * Its name as a target of faults: the `id` that `connect` got, or `c` and a number. Handles share
   * it.
   */
  readonly id: string;
  /** Whether every call is refused. */
  readonly isClosed: boolean;
  /** What the client has done since it was opened, and what is pending. */
  readonly counters: ClientCounters;
  /** The node that gets the next request without a `node`, if it is known. */
  readonly leaderId: string | undefined;
  /**
   * Resolves to a log index. Every write that was acknowledged so far is at or before it, so a node
   * that has applied the log up to there has them all (ReadIndex, dissertation §6.4). Rejects as
   * `get` does.
   */
  readIndex(options?: ReadOptions): Promise<number>;
  /**
   * A custom state machine, by its name in `createCluster({ machines })`. Throws
   * `RAFT_WRONG_MACHINE` if the cluster has none of that name. The `stateMachine` has the name `''`.
   *
   * With a type argument, as in `machine<typeof import('./ledger.js')>('ledger')`, commands,
   * questions and results have the types of that machine.
   */
  machine<Source extends MachineSource = never>(
    name: string,
  ): [Source] extends [undefined] ? MachineClient : TypedMachineClient<Source>;
  // With a second signature, TypeScript accepts an implementation that has no type parameter.
  // It then puts `any` for `Source`, which extends `undefined`, as `never` does.
  machine<_Source extends MachineSource = never>(name: string): MachineClient;
  /** Sends a command to the machine of the option `stateMachine`. */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /** Queries the machine of the option `stateMachine`. */
  query(question: Value, options?: ReadOptions): Promise<Value>;
  /** @deprecated Use `close`. */
  stop(): void;
  /** What `console.log(client)` prints. */
  toString(): string;
  /** Closes the client, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** A custom state machine beside the store (`createCluster({ machines })`). */
export interface MachineClient {
  /**
   * Sends a command to the machine, and resolves to its result.
   *
   * Linearizable and exactly once, as `set` is. Rejects as `set` does, except for errors about
   * keys, and with `RAFT_MACHINE_FAILED`: the machine threw, and the command was not applied
   * (`rejected`); or it was applied, but its result is too long or cannot be encoded (`unknown`).
   * `cause` is what the machine threw, with its stack.
   *
   * Each machine has its own keys of `once`. A repeat gets the first result or error, and only its
   * `fingerprint` is compared. The option `lock` is refused.
   */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /**
   * Queries the machine; linearizable by default, as `get` is. Rejects as `get` does, and with
   * `RAFT_MACHINE_FAILED` if the machine threw or if its answer cannot be encoded. A machine has
   * no history, so the option `revision` has no effect.
   */
  query(question: Value, options?: ReadOptions): Promise<Value>;
}

/** The counters of a client since it was opened. */
export interface ClientCounters {
  /** Calls that are not settled. */
  readonly pendingCalls: number;
  /** Watches, scans and transactions that have not ended. */
  readonly readers: number;
  /** Batches sent, each attempt counted. */
  readonly attempts: number;
  /** Attempts that still need an answer. */
  readonly awaited: number;
  /** How often a batch found its ring buffer full. */
  readonly blocked: number;
  /** Attempts that a node refused. */
  readonly refusals: number;
  /** Attempts that timed out without an answer. */
  readonly silences: number;
}
