/**
 * The public types of the client through which a thread uses an embedded cluster: the key-value
 * store API, plus access to custom state machines and diagnostic counters. `embedded-client.ts`
 * implements them.
 */
import type { ReadOptions, Store, SubmitResult, Value, WriteOptions } from '../api/store.ts';
import type { MachineSource, TypedMachineClient } from './typed-machine.ts';

/**
 * A client for the key-value store of a cluster that runs in this process. Each client belongs to
 * one thread. Use `cluster.client` in the thread that created the cluster, or call `connect` to
 * open a client.
 */
export interface Client<V = Value> extends Store<V> {
  /**
   * The client's id, which you can pass to fault injection methods such as `cluster.isolate()`.
   * This is the `id` passed to `connect`, or else a generated one such as `c1`. Several `connect`
   * calls in one thread can share a connection. The clients that they return then have the same id.
   */
  readonly id: string;
  /** Whether the client is closed, so that every call is rejected. */
  readonly isClosed: boolean;
  /** Counts of the client's pending work, and of its activity since it was opened. */
  readonly counters: ClientCounters;
  /**
   * The id of the node that this client believes to be the leader, or `undefined` if unknown. The
   * client sends its requests to that node, unless a call names another node in its `node` option.
   */
  readonly leaderId: string | undefined;
  /**
   * Resolves to a log index that covers every write acknowledged so far. A node that has applied
   * the log up to this index reflects all of those writes (ReadIndex, Raft dissertation §6.4).
   * Rejects with `RAFT_TIMEOUT` after `timeoutMs`, for example if there is no quorum.
   */
  readIndex(options?: ReadOptions): Promise<number>;
  /**
   * Returns a client for the custom state machine `name`, as defined in the `machines` option of
   * `createCluster`. Throws `RAFT_WRONG_MACHINE` if the cluster has no such state machine. The
   * state machine set by the `stateMachine` option has the name `''`.
   *
   * To get typed commands, queries and results, pass the type of the state machine's module as the
   * type argument.
   *
   * @example
   * const ledger = client.machine<typeof import('./ledger.js')>('ledger');
   * const { result } = await ledger.submit({ from: 'ann', to: 'bob', cents: 500 });
   */
  machine<Source extends MachineSource = never>(
    name: string,
  ): [Source] extends [undefined] ? MachineClient : TypedMachineClient<Source>;
  // This second signature lets TypeScript accept an implementation without a type parameter. When
  // it checks overloads, it substitutes `any` for `Source`, which extends `undefined` just as
  // `never` does.
  machine<_Source extends MachineSource = never>(name: string): MachineClient;
  /**
   * Submits a command to the custom state machine set by the cluster's `stateMachine` option, and
   * resolves to its result and log index. Rejects with `RAFT_WRONG_MACHINE` if that option is not
   * set, and with `RAFT_MACHINE_FAILED` if the state machine throws.
   */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /**
   * Sends a read-only query to the custom state machine set by the cluster's `stateMachine` option,
   * and resolves to its result. Rejects with `RAFT_WRONG_MACHINE` if that option is not set, and
   * with `RAFT_MACHINE_FAILED` if the state machine throws.
   */
  query(question: Value, options?: ReadOptions): Promise<Value>;
  /** Returns the one-line summary that `console.log(client)` prints. */
  toString(): string;
  /** Closes the client, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Sends commands and queries to one custom state machine. `client.machine(name)` returns one for
 * each state machine in `createCluster({ machines })`.
 */
export interface MachineClient {
  /**
   * Sends a command to the state machine, and resolves to its result and log index.
   *
   * The call is linearizable. If it resolves, it applied the command exactly once. Like any write,
   * it can reject with `RAFT_TIMEOUT`, `RAFT_OVERLOADED` or `RAFT_VALUE_TOO_LARGE`. It also rejects
   * with `RAFT_MACHINE_FAILED` in two cases. If the state machine threw, the command was not
   * applied: the error's `details.outcome` is `rejected`, and its `cause` is what was thrown, with
   * its stack. If the result is too large or cannot be encoded, the command was applied but its
   * result is lost. `details.outcome` is then `unknown`, so that you do not retry the command
   * blindly.
   *
   * To make your own retries safe, pass an idempotency key as `options.once`. Each state machine
   * has its own namespace of these keys. A retry with the same key and command gets the first
   * call's result or error. A different command with that key rejects with `RAFT_INVALID_OPTION`.
   *
   * Unlike writes to the key-value store, commands do not accept the `lock` option.
   */
  submit(command: Value, options?: WriteOptions): Promise<SubmitResult>;
  /**
   * Sends a read-only query to the state machine, and resolves to its result.
   *
   * The query is linearizable by default. Rejects with `RAFT_TIMEOUT` after `timeoutMs`, and with
   * `RAFT_MACHINE_FAILED` if the state machine threw or its result cannot be encoded. A query
   * cannot read past versions of the state, so the `revision` option has no effect.
   */
  query(question: Value, options?: ReadOptions): Promise<Value>;
}

/**
 * The diagnostic counters in `client.counters`: the client's pending work, and its activity since
 * it was opened.
 */
export interface ClientCounters {
  /** The number of calls that have not settled yet. */
  readonly pendingCalls: number;
  /** The number of watches, range reads and transactions that are still open. */
  readonly readers: number;
  /** The number of requests sent to nodes, including retries. Each request is a batch of calls. */
  readonly attempts: number;
  /** The number of requests that were sent to a node and are still waiting for a response. */
  readonly awaited: number;
  /** The number of times that a request waited because the send buffer to its node was full. */
  readonly blocked: number;
  /** The number of requests that a node rejected. */
  readonly refusals: number;
  /** The number of requests that timed out without a response from the node. */
  readonly silences: number;
}
