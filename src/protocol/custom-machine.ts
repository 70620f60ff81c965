/**
 * The public interface for custom state machines: application code that balsa replicates alongside
 * the key-value store, in the same Raft log. An application registers one with
 * `createCluster({ machines: { jobs: URL } })`.
 *
 * The module at that URL exports a factory. Every node imports the module in its own thread,
 * creates its own instance, and applies the same commands to it in the same order:
 *
 *     // counter-machine.ts
 *     export function createStateMachine(): Machine { … }
 *
 * A state machine must be deterministic. Its behaviour may depend only on the commands and their
 * indexes, never on a clock, randomness, files or intervening queries. It must also be synchronous:
 * while it runs, its node does nothing else and receives no messages.
 */
import type { Value } from './value.ts';

/**
 * A custom state machine, which balsa replicates through the Raft log. Every node creates its own
 * instance and applies the same commands to it in the same order.
 *
 * A state machine must be deterministic: its state and results must not depend on the clock,
 * timers, random numbers or files. Its methods must be synchronous. A method that is `async` or
 * returns a promise fails with `RAFT_MACHINE_FAILED`.
 *
 * @example
 * export function createStateMachine(): Machine {
 *   let total = 0;
 *   return {
 *     apply: (amount) => (total += Number(amount)),
 *     query: () => total,
 *     snapshot: () => Buffer.from(String(total)),
 *     restore: (bytes) => { total = Number(Buffer.from(bytes).toString()); },
 *   };
 * }
 */
export interface Machine {
  /**
   * The name of the state machine, such as `counter`. Must not be empty. The name is recorded in
   * the cluster's data directory (`dataDir`). Reopening the directory with a differently named
   * state machine fails with `RAFT_WRONG_MACHINE`. If the directory has no name recorded, any name
   * is accepted. Default: none.
   */
  readonly name?: string;
  /**
   * The version of the state machine's code. Change it whenever a command could produce a different
   * result. The version is recorded in the log as a string. If a node would have to replay commands
   * that were logged under another version, it fails with `RAFT_WRONG_MACHINE`. Without a new
   * version, changed code fails in the same way unless its replay provably reproduces the
   * acknowledged results and state. Closing the cluster saves a snapshot, so new code has commands
   * to replay only after a crash. Default: none.
   */
  readonly version?: string | number;
  /**
   * The other versions of this state machine that the current code is compatible with. A node may
   * replay commands that were logged under these versions. Each such command must give the same
   * result as it gave originally. In `apply`, `context.version` tells you which version a command
   * was logged under. An empty string matches commands without a version, and turns off the check
   * of their replay. Default: none.
   */
  readonly replays?: readonly (string | number)[];
  /**
   * Applies a committed command to the state, and returns its result. The `submit()` call that sent
   * the command resolves to an object whose `result` field holds the return value.
   *
   * `apply` is called once for each command, even if the client had to resend it. Commands and
   * results can be any value that the store accepts. An encoded result is limited to the cluster's
   * `valueBytesMax` option or 4,096 bytes, whichever is larger.
   *
   * `index` is the index of the log entry. It is not unique, because an entry contains a batch of
   * commands. To generate ids, keep a counter in the state: `const id = ++this.lastId`.
   *
   * If a command cannot be carried out, report that in the result. If `apply` throws, `submit`
   * rejects with `RAFT_MACHINE_FAILED`. A command that throws must throw on every node, and must
   * leave the state unchanged.
   */
  apply(command: Value, index: number, context: MachineContext): Value;
  /**
   * Returns the result of a read-only query. It must not change the state.
   *
   * Unlike `apply`, this method does not receive the current time. If the result depends on the
   * time, such as whether a reservation has expired, either pass the time as part of the query, or
   * return the deadline and let the caller compare it.
   */
  query(question: Value): Value;
  /**
   * Serializes the whole state, as one `Uint8Array` or as an iterable of pieces. Equal states
   * should give equal bytes, because balsa compares the nodes' snapshots to detect corruption.
   * `cluster.waitForConverged()` compares them too.
   *
   * For a small state, return one `Uint8Array`. It may be a view of the live state, because the
   * node copies it immediately. The node can do nothing else until you return.
   *
   * For a large state, return pieces that take a few milliseconds each to produce. The node reads
   * the first piece immediately, and keeps applying commands between the later ones. All pieces
   * must still show the state at the time of the first, so take them from immutable data, or copy
   * what `apply` or `restore` is about to change. You can reuse one buffer for all pieces. If the
   * node abandons the snapshot, it calls the iterator's `return` method, which runs the `finally`
   * blocks of a generator.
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
   * a snapshot, and when it lags so far behind that the leader sends it a snapshot. The method
   * cannot be `async`, because the state must be complete when the method returns.
   *
   * The `snapshot` argument holds all bytes that the `snapshot()` method produced, joined in a
   * separate `ArrayBuffer` that you may keep and modify. `version` is the version of the state
   * machine that wrote the snapshot, or `undefined` if that state machine declared no version.
   */
  restore(snapshot: Uint8Array, version?: string): void;
}

/**
 * The third argument of a custom state machine's `apply` method. It provides a time and random
 * numbers that are the same on every node.
 */
export interface MachineContext {
  /**
   * The timestamp that the leader gave this command, in milliseconds since the Unix epoch. It is
   * the same on every node, so use it instead of `Date.now()`. Timestamps never decrease, even if
   * the system clock is set back.
   *
   * If the system clock is set back by up to a minute, timestamps advance at half speed until the
   * clock has caught up. After a larger step back, they stay ahead of the system clock.
   */
  readonly nowMs: number;
  /**
   * The `version` that the state machine had when this command was submitted. The value is
   * `undefined` if the state machine declared no version.
   */
  readonly version?: string | undefined;
  /**
   * Returns a pseudorandom number from 0 up to 1 that is the same on every node. Use it instead of
   * `Math.random()`.
   */
  random(): number;
}

/**
 * The function that a state machine's module exports as `createStateMachine`. The function must be
 * synchronous. If a library needs asynchronous setup, await it at the top level of the module.
 */
export type MachineFactory = () => Machine;

/**
 * The first data format in which a command can have an idempotency record (`once`) and a result as
 * large as a value.
 */
export const submitRules = 7;

/** The encoded result size that is always allowed. Before `submitRules`, it is also the maximum. */
export const resultBytesMax = 4096;

/** The bytes of overhead that each result adds to a response. */
const resultOverhead = 24;

/**
 * Returns the maximum number of commands per batch. It is chosen so that results of
 * `resultBytesMax` each fit into half of the ring buffer that carries the response, whose size is
 * four times `entryBytesMax` (`bulkBytesOf`).
 */
export function commandsMaxOf(entryBytesMax: number): number {
  const responseBytesMax = 2 * entryBytesMax - 1024;
  return Math.max(1, Math.floor(responseBytesMax / (resultBytesMax + resultOverhead)));
}
