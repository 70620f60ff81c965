/**
 * Interprets the nodes' response to a _commit_, a write made up of conditions and operations that
 * are applied atomically (`commit-sender.ts`). The store client keeps a `SentCommit` while the
 * write is in flight, and uses it to turn the outcomes of the commit's commands into the call's
 * result or error. It keeps none of the written values, so that they can be garbage-collected.
 */

import type { EngineOptions } from '../../api/client-state.ts';
import { type Codec, codecs } from '../../api/codec.ts';
import { keyText, keyTooLong } from '../../api/key-range.ts';
import type { StoreOperation } from '../../api/operation.ts';
import type { StoreEntry } from '../../api/store.ts';
import { leaseEnded, lockNotHeld, notANumber } from '../../api/store-errors.ts';
import type { CalledWrite } from '../../api/writes/called-write.ts';
import { movedValue, moveIn } from '../../api/writes/move.ts';
import type { IdempotentCall } from '../../api/writes/once.ts';
import { isDeletion, type Outcome, type WriteMethod } from '../../api/writes/write.ts';
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { numberAt } from '../../protocol/number.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { ResponseReader } from '../../protocol/response.ts';
import type { CommitCallState } from '../batches/batch.ts';
import { type DecodedResponse, entriesOf, mismatchedEntry } from '../batches/responses.ts';

type ErrorFactory = () => RaftError;

export class SentCommit implements CommitCallState {
  commands: number;
  readonly hasMove: boolean;
  /** Whether an attempt without locks may have been sent as a single command. */
  mayBeSingle = false;
  /**
   * The number of guards and operations that every attempt has. Attempts can differ in their locks,
   * and between releases in their `present` guards and in how many parts a range has.
   */
  #commonCount = 0;
  readonly #method: WriteMethod;
  /** Set if the write has an idempotency key (`once`). */
  readonly #use: IdempotentCall | undefined;
  readonly #codec: Codec;
  readonly #keyBytesMax: number;
  /**
   * For each operation, a function that creates the error to throw if that operation is the one
   * that the store rejects.
   */
  #rejections: (ErrorFactory | undefined)[] | undefined;

  constructor(
    write: Omit<CalledWrite, 'call'>,
    commands: number,
    { codec, keyBytesMax }: Pick<EngineOptions, 'codec' | 'keyBytesMax'>,
  ) {
    const { method, operations } = write;
    this.commands = commands;
    this.hasMove = moveIn(operations) !== undefined;
    this.#keyBytesMax = keyBytesMax;
    this.#method = method;
    this.#use = write.use;
    this.#codec = codec;
    for (let at = 0; at < operations.length; at += 1) {
      const operation = operations[at] as StoreOperation;
      const isFurtherPart = method === 'delete' && operations[at - 1]?.kind === 'delete';
      const mayDiffer = operation.kind === 'lock' || operation.kind === 'present' || isFurtherPart;
      if (!mayDiffer) this.#commonCount += 1;
      const rejection = rejectionOf(operation);
      if (rejection === undefined) continue;
      this.#rejections ??= new Array(operations.length);
      this.#rejections[at] = rejection;
    }
  }

  adaptTo(commands: number): boolean {
    const count = this.#commonCount;
    const locks = commands === 1 ? 0 : commands - 1 - count;
    if (commands === 1 ? !this.mayBeSingle : locks < 0) return false;
    const own = this.#rejections;
    this.#rejections = Array.from({ length: locks + count }, (_, at) =>
      at < locks ? earlierLockLost : own?.at(at - locks - count),
    );
    this.commands = commands;
    return true;
  }

  /**
   * The fast path, for a commit whose first outcome is `ok` and that has no `move`. Advances
   * `reader` to the commit's last outcome.
   */
  successAt(reader: ResponseReader, revision: number): Outcome {
    const method = this.#method;
    const index = this.#use ? revision : reader.index;
    let total = 0;
    let deleted = 0;
    for (let left = Math.max(1, this.commands - 1); left > 0; left -= 1) {
      if (this.commands > 1) reader.next();
      const { bytes, valueStart, valueEnd } = reader;
      // Only two commands return a value: an increment (the new total), and a range delete (the
      // number of keys deleted).
      if (!reader.hasValue) deleted += Number(reader.outcome === outcome.ok);
      else if (method === 'increment') total = numberAt(bytes, valueStart, valueEnd) ?? 0;
      else if (isDeletion(method)) deleted += reader.number();
    }
    if (method === 'increment') return { succeeded: true, revision, index, total };
    if (isDeletion(method)) return { succeeded: true, revision, index, deleted };
    return { succeeded: true, revision, index };
  }

  /**
   * Handles every other case, or throws the call's error. `responses` has one element per command.
   * If there are several, the first describes the commit as a whole.
   */
  resultOf(responses: readonly DecodedResponse[]): Outcome {
    const whole = responses[0] as DecodedResponse;
    const { outcome: code, revision } = whole;
    const index = this.#use ? revision : whole.index;
    const parts = this.commands === 1 ? responses : responses.slice(1);
    const method = this.#method;
    // A delete of a single key reports `absent` if the key does not exist, which counts as success.
    if (
      code === outcome.ok ||
      code === outcome.done ||
      (code === outcome.absent && method === 'delete')
    ) {
      if (this.hasMove) return this.#moved(whole, parts.at(-1) as DecodedResponse);
      // The commit succeeded without changing anything.
      if (isDeletion(method)) return { succeeded: true, revision, index, deleted: 0 };
      return { succeeded: true, revision, index };
    }
    if (code === outcome.repeated && this.#use) {
      return this.#use.recordedOutcomeOf(
        mismatchedEntry(parts.at(-1) as DecodedResponse, this.#codec) as StoreEntry,
      );
    }
    if (code === outcome.notNumber || code === outcome.leaseEnded) {
      const at = this.commands === 1 ? -1 : parts.findIndex((part) => part.outcome === code);
      const rejection = this.#rejections?.at(at);
      if (rejection) throw rejection();
    }
    if (code === outcome.keyTooLong) {
      throw keyTooLong((parts.at(-1) as DecodedResponse).bytes.readDoubleLE(), this.#keyBytesMax);
    }
    const checks = parts.filter((part) => part.outcome === outcome.mismatch);
    // An `atomic` write can have many failed conditions, so its entries are allowed to lack their
    // values.
    const entries = checks.map((check) =>
      method === 'atomic'
        ? entriesOf(check.bytes, this.#codec)[0]
        : mismatchedEntry(check, this.#codec),
    );
    const failure = { succeeded: false, revision, index, entries };
    return this.hasMove ? { ...failure, moved: [], hasMore: false } : failure;
  }

  #moved({ revision, index }: DecodedResponse, { bytes }: DecodedResponse): Outcome {
    const moved = movedIn(bytes, this.#codec);
    return { succeeded: true, revision, index, moved, hasMore: bytes.readDoubleLE() === 1 };
  }
}

/**
 * Decodes the entries that a `move` returned. They follow an 8-byte double, which is 1 if more keys
 * remain. The slower, per-entry path is taken only if a value cannot be decoded.
 */
function movedIn(bytes: Buffer, codec: Codec): StoreEntry[] {
  return (
    tryOrUndefined(() => entriesOf(bytes, codec, 8)) ??
    entriesOf(bytes, codecs.bytes, 8).map((entry) => {
      return { ...entry, value: movedValue(codec, entry.value as Uint8Array) };
    })
  );
}

function rejectionOf(operation: StoreOperation): ErrorFactory | undefined {
  if (operation.kind === 'lock') return lockNotHeld.bind(undefined, operation.lock.name);
  if (operation.kind === 'increment') return notANumberAt.bind(undefined, operation.key);
  if (operation.kind !== 'set' || operation.leaseId === undefined) return undefined;
  return leaseEnded.bind(undefined, operation.leaseId);
}

function notANumberAt(key: Uint8Array): RaftError {
  return notANumber(keyText(key));
}

function earlierLockLost(): RaftError {
  const message =
    'An earlier attempt with the same session and serial number was not applied, because its lock ' +
    "was no longer held. Retry the write with a new serial number in 'once'.";
  return new RaftError('RAFT_LEASE_ENDED', message, { details: { outcome: 'rejected' } });
}
