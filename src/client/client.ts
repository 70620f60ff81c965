/**
 * The public types of the client through which a thread uses an embedded cluster: the key-value
 * store API, plus access to custom state machines and diagnostic counters. `embedded-client.ts`
 * implements them.
 */
import type { BalsaStore } from '../api/balsa-store.js';
import type { ReadOptions, SubmitResult, Value, WriteOptions } from '../api/store.js';
import type { MachineSource, TypedMachineClient } from './typed-machine.js';

/**
 * One thread's connection to the store of a cluster in this process. `connect` opens a client, and
 * `cluster.client` is the client on the thread that created the cluster.
 */
export interface Client<V = Value> extends BalsaStore<V> {
  /**
   * The name by which faults target this client. This is the `id` passed to `connect`, or else `c`
   * followed by a number. All handles to a client share its id.
   */
  readonly id: string;
  /** Whether the client is closed, so that every call is rejected. */
  readonly isClosed: boolean;
  /** Counts of the client's pending work, and of its activity since it was opened. */
  readonly counters: ClientCounters;
  /** The presumed leader, if one is known. Requests without a `node` option are sent there. */
  readonly leaderId: string | undefined;
  /**
   * Resolves to a log index that covers every write acknowledged so far. A node that has applied
   * the log up to this index reflects all of those writes (ReadIndex, dissertation §6.4). Rejects
   * as `get` does.
   */
  readIndex(options?: ReadOptions): Promise<number>;
  /**
   * Returns a custom state machine by its name in `createCluster({ machines })`. Throws
   * `RAFT_WRONG_MACHINE` if the cluster has none of that name. The `stateMachine` option has the
   * name `''`.
   *
   * With a type argument, as in `machine<typeof import('./ledger.js')>('ledger')`, commands,
   * queries and results have the types of that state machine.
   */
  machine<Source extends MachineSource = never>(
    name: string,
  ): [Source] extends [undefined] ? MachineClient : TypedMachineClient<Source>;
  // This second signature lets TypeScript accept an implementation without a type parameter. When
  // it checks overloads, it substitutes `any` for `Source`, which extends `undefined` just as
  // `never` does.
  machine<_Source extends MachineSource = never>(name: string): MachineClient;
  /** Submits a command to the state machine set by the `stateMachine` option. */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /** Queries the state machine set by the `stateMachine` option. */
  query(question: Value, options?: ReadOptions): Promise<Value>;
  /** @deprecated Use `close`. */
  stop(): void;
  /** Returns the one-line summary that `console.log(client)` prints. */
  toString(): string;
  /** Closes the client, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** A client of one custom state machine (`createCluster({ machines })`). */
export interface MachineClient {
  /**
   * Sends a command to the state machine and resolves to its result.
   *
   * Like `set`, the call is linearizable and is applied exactly once. Rejects as `set` does, except
   * for errors about keys. It also rejects with `RAFT_MACHINE_FAILED` in two cases: the state
   * machine threw, so the command was not applied (outcome `rejected`); or the command was applied,
   * but its result is too large or cannot be encoded (outcome `unknown`). `cause` is what the state
   * machine threw, with its stack.
   *
   * Each state machine has its own namespace of idempotency keys (`once`). A duplicate call gets
   * the first call's result or error, and only its `fingerprint` is compared. The option `lock` is
   * not allowed.
   */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /**
   * Queries the state machine. Like `get`, the query is linearizable by default. Rejects as `get`
   * does, and with `RAFT_MACHINE_FAILED` if the state machine threw or its result cannot be
   * encoded. A custom state machine keeps no history, so the option `revision` has no effect.
   */
  query(question: Value, options?: ReadOptions): Promise<Value>;
}

/** The counters of a client since it was opened. */
export interface ClientCounters {
  /** Calls that have not settled yet. */
  readonly pendingCalls: number;
  /** Watches, scans and transactions that are still open. */
  readonly readers: number;
  /** Batches sent, including retries. */
  readonly attempts: number;
  /** Attempts that are still waiting for a response. */
  readonly awaited: number;
  /** How often a batch could not be sent because the ring buffer to its node was full. */
  readonly blocked: number;
  /** Attempts that a node rejected. */
  readonly refusals: number;
  /** Attempts that timed out without a response. */
  readonly silences: number;
}
