/**
 * Runs a custom machine beside the store: it decodes commands and questions, and encodes results.
 * The sessions make every command exactly-once (`state-machine.ts`).
 */

import { isRaftError, orNothing, RaftError } from '../base/errors.js';
import { stringText } from '../base/print/string-text.js';
import { Prng } from '../base/prng.js';
import { crc32 } from '../base/runtime/builtins.js';
import type { AnswerWriter } from '../protocol/answer.js';
import { bufferOf, unpooled } from '../protocol/bytes.js';
import type { BatchReader } from '../protocol/command.js';
import { type Machine, type MachineContext, resultBytesMax } from '../protocol/custom-machine.js';
import { type Outcome, outcome } from '../protocol/outcome.js';
import {
  bytesOf,
  type PieceCursor,
  type StateSnapshot,
  valuePieces,
} from '../protocol/snapshot-format.js';
import {
  discardIfPromise,
  requireSynchronous,
  storedPromiseResult,
} from '../protocol/synchronous.js';
import { decodeValue, encodeValue, type Value, valueToBytes } from '../protocol/value.js';
import { type Digest, digestBytes } from './digest/digest.js';
import { piecesOf } from './machine-snapshot.js';
import type { Work } from './work.js';

/** The custom machines of a store, by name. */
export type Machines = ReadonlyMap<string, MachineHost>;

/** Encoded bytes of the longest answer to a question. */
const answerBytesMax = 2 ** 24;
/** Characters of an error of the machine that its caller is told. They fit into a result. */
const messageMax = 1000;
const shortResult = Buffer.allocUnsafeSlow(resultBytesMax);

/** Reads the state of a machine, which keeps its own until `finish`. */
export interface MachineReader {
  /** Reads what has arrived. Returns true when the state is complete. */
  read(cursor: PieceCursor): boolean;
  finish(): void;
}

/** What the log says about a command. `nowMs` is the time of the leader. */
interface LoggedCommand {
  readonly index: number;
  readonly nowMs: number;
  readonly version: string;
  /** Its place in its batch. */
  readonly position: number;
  /** That of its client, or 0. */
  readonly valueBytesMax: number;
}

/** How a command has ended. */
export interface CommandResult {
  readonly code: Outcome;
  /** Begins with the encoded result or error message. Valid until the next command. */
  readonly bytes: Buffer | undefined;
  /** The length of that result or message. */
  readonly byteLength: number;
  /** What `apply` has thrown. */
  readonly thrown: unknown;
}

/** Creates a `CommandResult` whose result or message is all of `bytes`. */
export function commandResult(code: Outcome, bytes?: Buffer, thrown?: unknown): CommandResult {
  return { code, bytes, byteLength: bytes?.length ?? 0, thrown };
}

export class MachineHost {
  /** The length of the state when it was last saved or restored, and of the commands since. */
  measuredBytes = 0;
  unmeasuredBytes = 0;
  /** Empty if the machine states none. */
  readonly name: string;
  readonly version: string;
  readonly isPlaceholder: boolean;
  /** The version that wrote the snapshot which it has restored last. */
  restoredVersion = '';
  /** `undefined`: all versions. */
  readonly #replays: readonly string[] | undefined;
  /** Snapshots that are being read for a checkpoint or an export, and one for a checksum. */
  #openSnapshots = 0;
  #checked: Iterator<Uint8Array> | undefined;
  readonly #machine: Machine;

  /** A stand-in skips the commands of a machine whose code is not at hand. */
  constructor(
    machine: Machine,
    { isPlaceholder = false }: { readonly isPlaceholder?: boolean } = {},
  ) {
    const { name = '', version, replays } = machine;
    this.#machine = machine;
    this.name = name;
    this.isPlaceholder = isPlaceholder;
    // A machine of an earlier release may use these members for something else.
    this.version = ['string', 'number'].includes(typeof version) ? String(version) : '';
    const others = Array.isArray(replays) ? replays.map(String) : [];
    this.#replays = isPlaceholder ? undefined : [this.version, '', ...others];
  }

  /** Whether it may apply the commands of this version. A first version takes over from none. */
  canReplay(version: string): boolean {
    return this.#replays?.includes(version) ?? true;
  }

  /** Does the command at the reader. */
  do(command: BatchReader, logged: LoggedCommand): CommandResult {
    const { index, valueBytesMax } = logged;
    const value = commandAt(command, index);
    this.unmeasuredBytes += 1 + command.valueEnd - command.keyEnd;
    let result: Value;
    try {
      result = this.#machine.apply(value, index, contextOf(command, logged));
    } catch (thrown) {
      return commandResult(outcome.failed, messageToBytes(thrown), thrown);
    }
    if (discardIfPromise(result)) {
      return commandResult(outcome.resultLost, valueToBytes(storedPromiseResult));
    }
    try {
      const byteLength = encodeValue(result, shortResult, 0);
      if (byteLength < 0) return commandResult(outcome.done, longResult(result, valueBytesMax));
      return { code: outcome.done, bytes: shortResult, byteLength, thrown: undefined };
    } catch (error) {
      return commandResult(outcome.resultLost, messageToBytes(error));
    }
  }

  /** Answers the question at the reader. */
  read(question: BatchReader, answer: AnswerWriter): void {
    try {
      const result = this.#machine.query(valueAt(question));
      const bytes = answerToBytes(requireSynchronous('query', result));
      answer.push(outcome.done, bytes, 0, bytes.length);
    } catch (error) {
      answer.addCause(error);
      answer.push(outcome.failed, messageToBytes(error));
    }
  }

  /** The state of this moment. Its pieces are values, and `null` follows the last one. */
  contents(): StateSnapshot {
    const pieces = this.#pieces();
    // A generator does nothing until its first piece is read, so that happens at once.
    const first = pieces.next();
    const values = valuePieces(
      (function* () {
        if (first.value !== undefined) yield first.value;
        yield* pieces;
        yield null;
      })(),
    );
    return {
      next: () => values.next().value,
      close: () => {
        values.return(undefined);
        pieces.return(undefined);
      },
    };
  }

  /** Reads what `contents` of this version wrote. */
  snapshotReader(version: string): MachineReader {
    const pieces: Uint8Array[] = [];
    return {
      read: (cursor) => {
        for (let piece = cursor.value(); piece !== undefined; piece = cursor.value()) {
          if (piece === null) return true;
          pieces.push(piece as Uint8Array);
        }
        return false;
      },
      finish: () => this.restore(Buffer.concat(pieces), version),
    };
  }

  addTo(digest: Digest): void {
    digest.text(digestBytes(bytesOf(this.contents())));
  }

  /**
   * The checksum of the state at the first step, a piece in each step. A machine need not be able
   * to make two snapshots at once, so this gives way to any other, and returns `undefined`.
   */
  *checksum(): Work<number | undefined> {
    if (this.#openSnapshots > 0) return undefined;
    const pieces = this.#ownPieces();
    this.#checked = pieces;
    let sum = 0;
    try {
      for (const piece of pieces) {
        if (piece.length > 0) sum = crc32(piece, sum);
        yield;
      }
    } catch {
      // A checkpoint reports this. Until then the keys are still compared.
      return 0;
    }
    return this.#checked === pieces ? sum : undefined;
  }

  #endChecksum(): void {
    this.#checked?.return?.();
    this.#checked = undefined;
  }

  /** The whole state of this moment, as `restore` accepts it. */
  state(): Uint8Array {
    return Buffer.concat([...this.#pieces()]);
  }

  /** The state machine may keep and modify `snapshot`. Throws `RAFT_MACHINE_FAILED`. */
  restore(snapshot: Uint8Array, version: string): void {
    this.#endChecksum();
    try {
      const bytes = bufferOf(unpooled(snapshot));
      requireSynchronous('restore', this.#machine.restore(bytes, version || undefined));
      this.restoredVersion = version;
      this.measuredBytes = snapshot.length;
    } catch (cause) {
      throw machineFailed('restore', cause);
    }
  }

  /**
   * Yields a copy of each piece. A piece may be a view of the live state, and more commands can be
   * applied before the caller has written it.
   */
  *#pieces(): Generator<Uint8Array, undefined> {
    this.#endChecksum();
    this.unmeasuredBytes = 0;
    this.#openSnapshots += 1;
    try {
      for (const piece of this.#ownPieces()) yield new Uint8Array(piece);
    } finally {
      this.#openSnapshots -= 1;
    }
  }

  /** The pieces of the machine's snapshot. Any failure becomes `RAFT_MACHINE_FAILED`. */
  *#ownPieces(): Generator<Uint8Array, undefined> {
    let byteLength = 0;
    try {
      for (const piece of piecesOf(this.#machine.snapshot())) {
        byteLength += piece.length;
        yield piece;
      }
      this.measuredBytes = byteLength;
    } catch (cause) {
      throw machineFailed('snapshot', cause);
    }
  }
}

/** Creates the third argument of `apply`. The seed is the command's position in the log. */
function contextOf(
  { clientId, firstSerial }: BatchReader,
  { index, position, nowMs, version }: LoggedCommand,
): MachineContext {
  let prng: Prng | undefined;
  return {
    nowMs,
    version: version || undefined,
    random: () => {
      prng ??= new Prng(`${index} ${clientId} ${firstSerial} ${position}`);
      return prng.next();
    },
  };
}

/** Decodes a command or query. Pooled bytes are copied, because the pool differs between nodes. */
export function decodeArgument(bytes: Buffer, start: number, end: number): Value {
  const value = decodeValue(bytes, start, end);
  return value instanceof Uint8Array ? unpooled(value) : value;
}

function valueAt(reader: BatchReader): Value {
  return decodeArgument(reader.bytes, reader.keyEnd, reader.valueEnd);
}

/** An older Node.js may be unable to decode a command. The node must stop then, and not skip it. */
function commandAt(reader: BatchReader, index: number): Value {
  try {
    return valueAt(reader);
  } catch (cause) {
    throw machineFailed(`command at index ${index}`, cause);
  }
}

/** Never throws. That would stop every node at the same entry, at every start. */
function messageOf(error: unknown): string {
  const text = orNothing(() => {
    if (!(error instanceof Error)) return stringText(error, 10_000);
    return typeof error.message === 'string' ? error.message : stringText(error.message, 10_000);
  });
  return text ?? 'a value that has no text';
}

/** The message of an error, as the value of an outcome. */
export function messageToBytes(error: unknown): Buffer {
  return valueToBytes(messageOf(error).slice(0, messageMax));
}

/**
 * Encodes a result that does not fit into `shortResult`, and throws if it exceeds the limit.
 * Sessions store the error message, so every release must use the same words.
 */
function longResult(value: Value, valueBytesMax: number): Buffer {
  const bytesMax = Math.max(valueBytesMax, resultBytesMax);
  const limit = `at most ${bytesMax} are sent; ask for more by a query`;
  const bytes = answerToBytes(value, limit);
  if (bytes.length <= bytesMax) return bytes;
  throw new Error(`it has ${bytes.length} encoded bytes; ${limit}`);
}

function machineFailed(method: string, cause: unknown): RaftError {
  const message = `the ${method} of the state machine failed: ${messageOf(cause)}`;
  return new RaftError('RAFT_MACHINE_FAILED', message, { cause });
}

function answerToBytes(value: Value, limit = `at most ${answerBytesMax} are sent`): Buffer {
  try {
    return valueToBytes(value, answerBytesMax);
  } catch (error) {
    if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
    const found = `it has at least ${error.details['byteLength']} encoded bytes`;
    throw new Error(`${found}; ${limit}`);
  }
}
