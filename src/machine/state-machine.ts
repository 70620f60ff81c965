/**
 * The state machine that a replica applies its log to. A batch is done once, however often it
 * comes, and each repeat gets the first answer (dissertation §6.3).
 *
 *     payload ──batches──> session: seen before? ──no──> commands ──> answer, kept for repeats
 *                                        └──yes──> the first answer, or that it is forgotten
 *
 * This part has the sessions and the time. `store/store-state-machine.ts` has the contents: keys,
 * leases and custom machines. Both are in the snapshot:
 *
 *     | header | session … | shard of evicted names … | contents |
 *
 * A state machine is deterministic. What it does depends only on the entries and their places in
 * the log, never on a clock, on chance, on who waits, or on reads in between. Its time is what the
 * leaders have written into the batches. It keeps no reference to the memory that it is given,
 * because that is shared and used again.
 */
import { RaftError } from '../errors.js';
import { AnswerWriter, numbersAsBytes } from './answer.js';
import { type ByteRange, copyOf } from './bytes.js';
import { BatchReader, checkPayload, commandFlag, op } from './command.js';
import { Digest, digestSessions } from './digest.js';
import type { ShardImage } from './evicted-names.js';
import { type Outcome, outcome } from './outcome.js';
import { type SessionLimits, type SessionRow, SessionTable } from './session.js';
import {
  corruptImage,
  PieceCursor,
  type StateImage,
  type StateIntake,
  valuePieces,
} from './state-image.js';

/** The version of an image. Version 6 is read, too: it differs only by what it cannot have. */
const version = 7;
const versionMin = 6;
/** A client that asks for more than this at once is refused. */
const readBytesMax = 2 ** 28;

/** The beginning of an image. */
interface Header {
  readonly version: number;
  readonly sessions: number;
  /** Shards of evicted names. Absent in version 6. */
  readonly shards?: number;
  readonly lastClientId: number;
  readonly nowMs: number;
  readonly term: number;
}

/** Reads the contents of an image. */
export interface ContentsIntake {
  /** Reads what has arrived, as far as it is complete. */
  read(cursor: PieceCursor): void;
  /** Replaces the old contents. Throws `RAFT_STORAGE_CORRUPT` if something is missing. */
  finish(): void;
}

/** An entry's place in the log. */
export interface EntryPlace {
  readonly index: number;
  readonly term: number;
}

export abstract class StateMachine {
  /** How many changes the contents have had. */
  abstract readonly revision: number;
  /** The number of keys. */
  abstract readonly size: number;
  /** The time of the leaders, in ms since 1970. It never goes back. */
  nowMs = 0;
  readonly #limits: SessionLimits;
  #sessions: SessionTable;
  /** The newest entry that was applied since the start or the last `restore`. */
  #lastApplied = 0;
  #term = 0;

  readonly #reader = new BatchReader();
  readonly #answer = new AnswerWriter();
  readonly #questions = new BatchReader();
  readonly #reads = new AnswerWriter(readBytesMax);

  constructor(limits: SessionLimits) {
    this.#limits = limits;
    this.#sessions = new SessionTable(limits);
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  /**
   * Applies an entry. Called once for each entry with commands, in the log's order. `answered` gets
   * the answer to each batch, valid during the call. Returns how many commands there were.
   *
   * A command that cannot be done has an outcome too, the same on every replica, and the rest of
   * the batch goes on. A payload that no client can have written throws before any of it has an
   * effect.
   */
  apply(
    payload: ByteRange,
    { index, term }: EntryPlace,
    answered?: (answer: Uint8Array) => void,
  ): number {
    if (!(index > this.#lastApplied && Number.isSafeInteger(index))) {
      const expected = `a log index after ${this.#lastApplied}`;
      throw new RaftError('RAFT_BROKEN_INVARIANT', `apply expects ${expected}, not ${index}`);
    }
    this.prepare(payload);
    this.#lastApplied = index;
    const reader = this.#reader;
    let commands = 0;
    reader.reset(payload);
    while (reader.nextBatch()) {
      commands += reader.count;
      // The leader's clock may have been behind that of the one before it.
      if (reader.timeMs > this.nowMs) this.nowMs = reader.timeMs;
      if (term > this.#term) this.termBegan();
      this.#term = term;
      this.timePassed();
      const answer = this.#answerTo(reader, index);
      this.publish();
      answered?.(answer);
    }
    this.#sessions.sweep(index, this.nowMs);
    return commands;
  }

  /**
   * Answers one batch of reads from the state at `index`. The answer is valid until the next call.
   * `undefined`: there is nothing to say yet, because all reads wait for changes. Throws
   * `RAFT_VALUE_TOO_LARGE` if the answer is too long.
   */
  query(request: ByteRange, index: number): ByteRange | undefined {
    const reader = this.#questions;
    reader.reset(request);
    if (!reader.nextBatch()) throw new RaftError('RAFT_BROKEN_INVARIANT', 'an empty request');
    this.#reads.begin();
    let hasAnswer = reader.count === 0;
    while (reader.nextCommand()) hasAnswer = this.read(reader, this.#reads) || hasAnswer;
    return hasAnswer ? this.#reads.finish(index, this.revision) : undefined;
  }

  /**
   * The whole state of this moment, with everything that decides how the next entry is applied. The
   * machine may apply entries while the pieces are taken. The next call ends a snapshot that was
   * not read to its end.
   *
   * `bytesMax` is the room for the snapshot. Where there is little, it has fewer old changes.
   */
  snapshot(bytesMax: number = Number.POSITIVE_INFINITY): StateImage {
    const contents = this.contents(bytesMax);
    const { lastClientId, rows } = this.#sessions;
    const time = { nowMs: this.nowMs, term: this.#term };
    const { images } = this.#sessions.evicted;
    const counts = { sessions: rows.length, shards: images.length };
    const header: Header = { version, ...counts, lastClientId, ...time };
    const before = valuePieces([header, ...rows, ...images]);
    return {
      next: () => before.next().value ?? contents.next(),
      close: () => {
        before.return(undefined);
        contents.close();
      },
    };
  }

  /** Begins to read another state. */
  restore(): StateIntake {
    const cursor = new PieceCursor();
    const sessions = new SessionTable(this.#limits);
    const contents = this.intake();
    let header: Header | undefined;
    let sessionsLeft = 0;
    let shardsLeft = 0;
    const read = (): void => {
      if (header === undefined) {
        header = readHeader(cursor);
        if (header === undefined) return;
        sessions.lastClientId = header.lastClientId;
        sessionsLeft = header.sessions;
        shardsLeft = header.shards ?? 0;
      }
      for (; sessionsLeft > 0; sessionsLeft -= 1) {
        const row = cursor.value() as SessionRow | undefined;
        if (row === undefined) return;
        sessions.restore(row);
      }
      for (; shardsLeft > 0; shardsLeft -= 1) {
        const shard = cursor.value() as ShardImage | undefined;
        if (shard === undefined) return;
        sessions.evicted.restore(shard);
      }
      contents.read(cursor);
    };
    return {
      write: (bytes) => {
        cursor.add(bytes);
        read();
        cursor.settle();
      },
      finish: () => {
        if (header === undefined || sessionsLeft + shardsLeft > 0 || cursor.left > 0) {
          throw corruptImage(`it ends ${cursor.left} bytes into a part`);
        }
        contents.finish();
        this.#sessions = sessions;
        this.nowMs = header.nowMs;
        this.#term = header.term;
        this.#lastApplied = 0;
      },
    };
  }

  /** A short text. Equal states have equal digests; others have different ones, almost surely. */
  digest(): string {
    const digest = new Digest();
    digest.number(Math.floor(this.nowMs));
    digestSessions(this.#sessions, digest);
    return `${this.digestContents()}-${digest}`;
  }

  /** Reads a whole entry before it is applied. Throws if no client can have written it. */
  protected prepare(payload: ByteRange): void {
    checkPayload(payload, this.#reader);
  }

  /** Another leader writes the time from now on. */
  protected abstract termBegan(): void;
  /** Does what is due at `nowMs`. */
  protected abstract timePassed(): void;
  /** Does the command at the reader, and adds its outcome to the answer. */
  protected abstract do(command: BatchReader, index: number, answer: AnswerWriter): void;
  /** Does all commands of an atomic batch, or none. The reader stands at the first one. */
  protected abstract doTogether(batch: BatchReader, answer: AnswerWriter): void;
  /** A batch is done, and is about to be answered. */
  protected abstract publish(): void;
  /** Adds the answer to the read at the reader; false if it waits for changes. */
  protected abstract read(question: BatchReader, answer: AnswerWriter): boolean;
  /** The state without the sessions and the time. */
  protected abstract contents(bytesMax: number): StateImage;
  protected abstract intake(): ContentsIntake;
  protected abstract digestContents(): string;

  #answerTo(batch: BatchReader, index: number): Uint8Array {
    const { clientId, firstSerial } = batch;
    if (clientId === 0) return this.#applyBatch(batch, index);
    const session = this.#sessions.open(clientId, batch, this.nowMs);
    if (session === undefined) return this.#refuse(batch, index, outcome.sessionExpired);
    if (firstSerial < session.floor) return this.#refuse(batch, index, outcome.answeredLongAgo);
    const first = session.recall(firstSerial);
    if (first !== undefined) return first;
    const answer = this.#applyBatch(batch, index);
    // A batch without commands has no serial number.
    if (batch.count > 0) this.#sessions.keep(session, firstSerial, answer);
    return answer;
  }

  #applyBatch(batch: BatchReader, index: number): Uint8Array {
    const answer = this.#answer;
    const { revision } = this;
    answer.begin();
    while (batch.nextCommand()) {
      if (batch.op === op.register && batch.clientId === 0) this.#register(batch, answer);
      else if (batch.op === op.claim) answer.push(outcome.claimed);
      else if (batch.op === op.atomic) this.doTogether(batch, answer);
      else this.do(batch, index, answer);
    }
    return copyOf(answer.finish(index, revision));
  }

  #register(batch: BatchReader, answer: AnswerWriter): void {
    const sessions = this.#sessions;
    const session = batch.has(commandFlag.hasTerms)
      ? sessions.resume(batch.key(), this.nowMs)
      : sessions.register(batch.key(), this.nowMs);
    if (session === undefined) answer.push(outcome.full);
    else answer.push(outcome.registered, numbersAsBytes(session.clientId, session.highest));
  }

  /** The answer to a batch of which nothing is applied. */
  #refuse({ count }: BatchReader, index: number, code: Outcome): Uint8Array {
    this.#answer.begin();
    for (let left = count; left > 0; left -= 1) this.#answer.push(code);
    return copyOf(this.#answer.finish(index, this.revision));
  }
}

/**
 * Reads the beginning of an image; `undefined` if it has not arrived yet. Throws
 * `RAFT_STORAGE_CORRUPT` for what is no image.
 */
export function readHeader(cursor: PieceCursor): Header | undefined {
  const value = cursor.value();
  if (value === undefined) return undefined;
  const header = Object(value) as Header;
  if (header.version === version || header.version === versionMin) return header;
  throw corruptImage(`it has version ${header.version}; ${versionMin} and ${version} are known`);
}
