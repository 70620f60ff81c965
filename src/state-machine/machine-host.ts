/**
 * Runs a custom (user-supplied) state machine inside the store's state machine.
 *
 * `MachineHost` is the boundary to the user's code. It decodes commands and queries, calls the
 * state machine, and saves and restores its state for snapshots. An error thrown by `apply` or
 * `query` becomes an outcome for the client (`machine-results.ts`), and a failure of `snapshot` or
 * `restore` throws `RAFT_MACHINE_FAILED`.
 *
 * Retries need no handling here, because client sessions ensure that every command is applied
 * exactly once (`state-machine.ts`).
 */

import { RaftError } from '../base/errors.ts';
import { crc32 } from '../base/runtime/builtins.ts';
import type { BatchReader } from '../protocol/batch-reader.ts';
import { bufferOf, unpooled } from '../protocol/bytes.ts';
import { type Machine, resultBytesMax } from '../protocol/custom-machine.ts';
import { type EncodingRules, rulesOfFormat, userRules } from '../protocol/encoding/rules.ts';
import { hasListedClass } from '../protocol/encoding/supported.ts';
import { outcome } from '../protocol/outcome.ts';
import type { ResponseWriter } from '../protocol/response.ts';
import {
  bytesOf,
  type PieceCursor,
  type StateSnapshot,
  valuePieces,
} from '../protocol/snapshot-format.ts';
import {
  discardIfPromise,
  requireSynchronous,
  storedPromiseResult,
} from '../protocol/synchronous.ts';
import { decodeValue, encodeValue, type Value, valueToBytes } from '../protocol/value.ts';
import { contextOf, type LoggedCommand } from './apply-context.ts';
import { type Digest, digestBytes } from './digest/digest.ts';
import {
  type CommandResult,
  commandResult,
  longResult,
  messageOf,
  messageToBytes,
  queryResultToBytes,
} from './machine-results.ts';
import { piecesOf } from './machine-snapshot.ts';
import { OpenSnapshot } from './open-snapshot.ts';
import type { Work } from './work.ts';

/** The custom state machines of a store, by name. */
export type Machines = ReadonlyMap<string, MachineHost>;

const fnv = { basis: 0x811c9dc5 | 0, prime: 0x01000193 } as const;
const shortResult = Buffer.allocUnsafeSlow(resultBytesMax);

/**
 * Reads a custom state machine's state from a snapshot. The state machine keeps its current state
 * until `finish` is called.
 */
export interface MachineReader {
  /** Reads the bytes that have arrived so far. Returns true when the state is complete. */
  read(cursor: PieceCursor): boolean;
  finish(): void;
}

export class MachineHost {
  /** The size of the state when it was last saved or restored. */
  measuredBytes = 0;
  /** The bytes of the commands applied since the last snapshot began. */
  unmeasuredBytes = 0;
  /** The name that the state machine declares, or an empty string. The same goes for `version`. */
  readonly name: string;
  readonly version: string;
  readonly isPlaceholder: boolean;
  /** The other versions that the state machine lists in `replays`. */
  readonly replays: readonly string[];
  /** The checksum of the results since `takeResultsChecksum`, if there were any. */
  #resultsChecksum: number | undefined;
  #isChecksumComparable = true;
  /** The snapshots that are being read for a checkpoint or an export. */
  readonly #openSnapshots = new Set<OpenSnapshot>();
  /** The snapshot that `checksum` is reading, if any. */
  #checksumPieces: OpenSnapshot | undefined;
  readonly #machine: Machine;

  /**
   * `isPlaceholder` marks a substitute that skips the commands of a state machine whose code is not
   * available, for example in the CLI.
   */
  constructor(
    machine: Machine,
    { isPlaceholder = false }: { readonly isPlaceholder?: boolean } = {},
  ) {
    const { name = '', version, replays } = machine;
    this.#machine = machine;
    this.name = name;
    this.isPlaceholder = isPlaceholder;
    // A state machine may use these properties for something else, so ignore other types.
    this.version = ['string', 'number'].includes(typeof version) ? String(version) : '';
    const others = Array.isArray(replays) ? replays.map(String) : [];
    this.replays = others.filter((other) => other !== this.version);
  }

  /**
   * Returns whether this code may apply commands that were logged under `version`. Commands logged
   * without a version are always accepted, so that a state machine can adopt its first version.
   */
  canReplay(version: string): boolean {
    return version === this.version || version === '' || this.vouchesFor(version);
  }

  /** Returns whether the code declares that it applies another version's commands correctly. */
  vouchesFor(version: string): boolean {
    return this.isPlaceholder || this.replays.includes(version);
  }

  /** Applies the command at the reader's position. Throws only if the command cannot be decoded. */
  apply(command: BatchReader, logged: LoggedCommand): CommandResult {
    const result = this.#apply(command, logged);
    const { code, bytes, byteLength } = result;
    // FNV-1a. Error messages are left out, because they may differ between Node.js versions.
    let sum = Math.imul((this.#resultsChecksum ?? fnv.basis) ^ code, fnv.prime);
    if (bytes !== undefined && code === outcome.done) {
      for (let at = 0; at < byteLength; at += 1) sum = Math.imul(sum ^ (bytes[at] ?? 0), fnv.prime);
    }
    this.#resultsChecksum = sum;
    return result;
  }

  /**
   * Returns a checksum of the results since the last call, or `undefined` if there were none.
   * `isComparable` is false if the release that first applied the commands may have had another.
   */
  takeResultsChecksum(): { readonly sum: number; readonly isComparable: boolean } | undefined {
    const sum = this.#resultsChecksum;
    const isComparable = this.#isChecksumComparable;
    this.#resultsChecksum = undefined;
    this.#isChecksumComparable = true;
    return sum === undefined ? undefined : { sum: sum >>> 0, isComparable };
  }

  /**
   * Returns the rules for a result. Before data format 9, it depended on the source text of a class
   * whether its instances were stored or rejected, so a replay cannot tell which of the two happened.
   */
  #rulesOf(format: number): EncodingRules {
    const rules = rulesOfFormat(format);
    if (rules === userRules) return rules;
    const check: EncodingRules['check'] = (object, kind) => {
      if (kind === 'error' || !hasListedClass(object, kind)) this.#isChecksumComparable = false;
      rules.check(object, kind);
    };
    return { ...rules, check };
  }

  #apply(command: BatchReader, logged: LoggedCommand): CommandResult {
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
      const rules = this.#rulesOf(command.format);
      const byteLength = encodeValue(result, shortResult, 0, shortResult.length, undefined, rules);
      if (byteLength < 0)
        return commandResult(outcome.done, longResult(result, valueBytesMax, rules));
      return { code: outcome.done, bytes: shortResult, byteLength, thrown: undefined };
    } catch (error) {
      return commandResult(outcome.resultLost, messageToBytes(error));
    }
  }

  /** Runs the query at the reader's position, and appends its result or error to the response. */
  read(query: BatchReader, response: ResponseWriter): void {
    try {
      const result = this.#machine.query(valueAt(query));
      const bytes = queryResultToBytes(requireSynchronous('query', result));
      response.push(outcome.done, bytes, 0, bytes.length);
    } catch (error) {
      response.addCause(error);
      response.push(outcome.failed, messageToBytes(error));
    }
  }

  /**
   * Returns a snapshot of the current state. Each piece is encoded as a value, and `null` follows
   * the last one.
   */
  contents(): StateSnapshot {
    const pieces = this.#pieces();
    // A generator does not run until it is read, so read the first piece now to capture the state.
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

  /**
   * Returns a reader for a snapshot that `contents` wrote under the given state machine version.
   */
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
   * Computes a checksum of the state as of the first step, reading one piece per step. A state
   * machine need not support two snapshots at the same time, so any other snapshot takes priority,
   * and the result is then `undefined`.
   */
  *checksum(): Work<number | undefined> {
    if (this.#openSnapshots.size > 0) return undefined;
    const pieces = new OpenSnapshot(this.#uncopiedPieces());
    this.#checksumPieces = pieces;
    let isComplete: boolean;
    let sum = 0;
    try {
      for (const piece of pieces) {
        if (piece.length > 0) sum = crc32(piece, sum);
        yield;
      }
    } catch {
      // The next checkpoint will report this error. Until then, replicas still compare their keys.
      return 0;
    } finally {
      isComplete = this.#checksumPieces === pieces;
      if (isComplete) this.#checksumPieces = undefined;
    }
    return isComplete ? sum : undefined;
  }

  /**
   * Computes a checksum of the state in one step. Returns 0 if the state has more than `bytesMax`
   * bytes, or if the snapshot fails. Any other snapshot in progress is read to its end first.
   */
  checksumAtOnce(bytesMax: number): number {
    for (const open of this.#openSnapshots) if (!open.readAhead(bytesMax)) return 0;
    if (this.#checksumPieces?.readAhead(bytesMax) === false) return 0;
    let sum = 1;
    let byteLength = 0;
    try {
      for (const piece of this.#uncopiedPieces()) {
        byteLength += piece.length;
        if (byteLength > bytesMax) {
          this.measuredBytes = Math.max(this.measuredBytes, byteLength);
          return 0;
        }
        if (piece.length > 0) sum = crc32(piece, sum);
      }
    } catch {
      // The next checkpoint will report this error.
      return 0;
    }
    return sum;
  }

  #cancelChecksum(): void {
    this.#checksumPieces?.return();
    this.#checksumPieces = undefined;
  }

  /** Returns the whole current state, in the form that `restore` accepts. */
  state(): Uint8Array {
    return Buffer.concat([...this.#pieces()]);
  }

  /**
   * Replaces the state. The state machine may keep and modify `snapshot`. Throws
   * `RAFT_MACHINE_FAILED`.
   */
  restore(snapshot: Uint8Array, version: string): void {
    this.#cancelChecksum();
    try {
      const bytes = bufferOf(unpooled(snapshot));
      requireSynchronous('restore', this.#machine.restore(bytes, version || undefined));
      this.measuredBytes = snapshot.length;
    } catch (cause) {
      throw machineFailed("The state machine's restore() failed", cause);
    }
  }

  /**
   * Yields a copy of each piece. A piece may be a view of the live state, and more commands can be
   * applied before the caller has written it.
   */
  *#pieces(): Generator<Uint8Array, undefined> {
    this.#cancelChecksum();
    this.unmeasuredBytes = 0;
    const pieces = new OpenSnapshot(this.#uncopiedPieces());
    this.#openSnapshots.add(pieces);
    try {
      for (const piece of pieces) yield new Uint8Array(piece);
    } finally {
      this.#openSnapshots.delete(pieces);
    }
  }

  /**
   * Yields the pieces of the snapshot without copying. Any failure becomes `RAFT_MACHINE_FAILED`.
   */
  *#uncopiedPieces(): Generator<Uint8Array, undefined> {
    let byteLength = 0;
    try {
      for (const piece of piecesOf(this.#machine.snapshot())) {
        byteLength += piece.length;
        yield piece;
      }
      this.measuredBytes = byteLength;
    } catch (cause) {
      throw machineFailed("The state machine's snapshot() failed", cause);
    }
  }
}

function valueAt(reader: BatchReader): Value {
  return decodeValue(reader.bytes, reader.keyEnd, reader.valueEnd);
}

/**
 * Decodes a logged command. An older Node.js version may be unable to, and the node must then stop
 * rather than skip the command.
 */
function commandAt(reader: BatchReader, index: number): Value {
  try {
    return valueAt(reader);
  } catch (cause) {
    const message = `The state machine command in log entry ${index} cannot be applied. ${messageOf(cause)}`;
    throw new RaftError('RAFT_MACHINE_FAILED', message, { cause });
  }
}

function machineFailed(problem: string, cause: unknown): RaftError {
  return new RaftError('RAFT_MACHINE_FAILED', `${problem}: ${messageOf(cause)}`, { cause });
}
