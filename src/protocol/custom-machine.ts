/**
 * A custom state machine, which `createCluster({ machines: { jobs: URL } })` replicates beside the
 * store, in the same log.
 *
 * The module at that URL exports a factory. Every node imports it in its own thread, makes its own
 * machine, and applies the same commands to it in the same order:
 *
 *     // counter-machine.ts
 *     export function createStateMachine(): Machine { … }
 *
 * A machine is deterministic. What it does follows from the commands and their indexes alone: never
 * from a clock, from chance, from a file, or from queries in between. It is also synchronous: while
 * it works, its node does nothing else and hears nobody.
 */
import type { Value } from './value.js';

/**
 * A custom state machine. Every node creates its own instance and applies the same commands to it
 * in the same order.
 *
 * A state machine must be deterministic: its state and results must not depend on the clock, timers,
 * random numbers or files. Its methods must be synchronous. A method that is `async` or returns a
 * promise fails with `RAFT_MACHINE_FAILED`.
 */
export interface Machine {
  /**
   * The name of the machine, such as `counter`; not empty. A `dataDir` is opened only by a
   * machine of the same name; others are refused with `RAFT_WRONG_MACHINE`. Default: none; a name
   * may be added later.
   */
  readonly name?: string;
  /**
   * The version of the code. Change it whenever a command may get another result. The log records
   * it as a string, and a node refuses to replay the commands of another version with
   * `RAFT_WRONG_MACHINE`. `close` saves the state of a machine that has one, so the next version
   * begins with `restore`. Default: none, and changed code is not noticed.
   */
  readonly version?: string | number;
  /**
   * Other versions whose commands this code applies as they did. `context.version` tells them
   * apart. Default: none.
   */
  readonly replays?: readonly (string | number)[];
  /**
   * Changes the state and returns the result of the command, which `submit` resolves to.
   *
   * `apply` is called once for each command, even if the client had to resend it. Commands and
   * results can be any value that the store accepts. An encoded result is limited to
   * `valueBytesMax` or 4,096 bytes, whichever is larger.
   *
   * `index` is the index of the log entry. It is not unique, because an entry contains a batch of
   * commands. To generate ids, keep a counter in the state: `const id = ++this.lastId`.
   *
   * If a command cannot be done, say so in the result. An error that is thrown here rejects
   * `submit` with `RAFT_MACHINE_FAILED`. It must leave the state as it was, on every node alike.
   */
  apply(command: Value, index: number, context: MachineContext): Value;
  /** Answers a question from the state, which it must not change. */
  query(question: Value): Value;
  /**
   * Returns the whole state, as bytes or as pieces of them. Equal states should give equal bytes,
   * because the corruption check and `waitForConverged` compare them.
   *
   * The node copies the bytes immediately, so they may be a view of the live state.
   *
   * The node is blocked during the call, so return a large state as an iterable of pieces that take
   * a few milliseconds each to produce. The node reads the first piece immediately and applies
   * commands between the later ones, but all pieces must show the state at the time of the first.
   * Take them from immutable data, or copy what `apply` or `restore` is about to change. You can
   * reuse one buffer for all pieces. If the node abandons the snapshot, it calls the iterator's
   * `return` method, which runs the `finally` blocks of a generator.
   *
   * @example
   * class Table {
   *   rows: readonly string[] = []; // apply() replaces the array and never changes it
   *   *snapshot() {
   *     const { rows } = this;
   *     for (let at = 0; at < rows.length; at += 1000) yield encode(rows.slice(at, at + 1000));
   *   }
   * }
   */
  snapshot(): Uint8Array | Iterable<Uint8Array>;
  /**
   * Replaces the whole state with that of a snapshot. A node calls this method when it starts from
   * a snapshot, and when it lags so far behind that the leader sends it one. The state must be
   * complete when the method returns, so it cannot be `async`.
   *
   * `snapshot` contains all pieces in its own `ArrayBuffer`, which you may keep and modify.
   * `version` is the version of the state machine that wrote it, if it had one.
   */
  restore(snapshot: Uint8Array, version?: string): void;
}

/** What a machine may know besides the command. It is the same on every node. */
export interface MachineContext {
  /** The time of the leader, in ms since 1970. It never goes back, whatever happens to clocks. */
  readonly nowMs: number;
  /** The version of the machine when the command was submitted, if it had one. */
  readonly version?: string | undefined;
  /** A deterministic replacement for `Math.random()`. */
  random(): number;
}

/**
 * The function that a state machine's module exports as `createStateMachine`. The function must be
 * synchronous. If a library needs asynchronous setup, await it at the top level of the module.
 */
export type MachineFactory = () => Machine;

/** The first rules under which a command has a record of `once`, and a result as long as a value. */
export const submitRules = 7;

/** Encoded bytes that any result of a command may have. Before `submitRules`, none has more. */
export const resultBytesMax = 4096;

/** Bytes that a result needs in an answer, beside its own. */
const resultOverhead = 24;

/**
 * How many commands may travel together. Results of `resultBytesMax` then fit into
 * half of a ring of four times `entryBytesMax` bytes (`bulkBytesOf`).
 */
export function commandsMaxOf(entryBytesMax: number): number {
  const answerBytesMax = 2 * entryBytesMax - 1024;
  return Math.max(1, Math.floor(answerBytesMax / (resultBytesMax + resultOverhead)));
}
