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
 * A custom state machine. Every node makes its own, and applies the same commands to it in the same
 * order. It must be deterministic: it reads no clock, no random numbers and no files. It is also
 * synchronous: its node does nothing else while it works.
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
   * It is called once for each command, even if the client had to resend it. `index` is that of the
   * log entry; commands of one batch have the same one. Commands and results are values like those
   * of the store. A result may have `valueBytesMax` encoded bytes, or 4,096 if that is more.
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
   * Bytes are made in one call, and the node does nothing else meanwhile. For a large state, return
   * pieces: the node takes the first one at once, and then one in each turn. It applies commands in
   * between, but all pieces together must be the state of the moment when the first one was taken.
   * So take them from data that is never changed, or copy what `apply` or `restore` is about to
   * change. A piece should take a few ms to make. Its memory may be used again for the next one. If
   * the node does not need the rest, it calls `return` of the iterator, so the `finally` blocks of
   * a generator run.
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
   * Replaces the state by that of a snapshot: when a node starts, and when it was away for so long
   * that the leader sends it a whole snapshot. `snapshot` has all bytes in one piece. `version`
   * is that of the machine that wrote it, if it had one.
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

/** The function that the module exports as `createStateMachine`. */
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
