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
 *
 * An entry that changes many keys is applied over several turns (`work.ts`). Readers see each batch
 * whole or not at all.
 */
import { RaftError } from '../errors.js';
import { AnswerWriter, numbersAsBytes } from '../protocol/answer.js';
import { type ByteRange, copyOf } from '../protocol/bytes.js';
import { BatchReader, checkPayload, commandFlag, op } from '../protocol/command.js';
import { type Outcome, outcome } from '../protocol/outcome.js';
import {
  corruptSnapshot,
  PieceCursor,
  type SnapshotReader,
  type StateSnapshot,
  valuePieces,
} from '../protocol/snapshot-format.js';
import { Digest, digestSessions } from './digest/digest.js';
import type { ShardSnapshot } from './sessions/evicted-names.js';
import {
  type Session,
  type SessionLimits,
  type SessionRow,
  SessionTable,
} from './sessions/session.js';
import { StoreTime, type TimeRow } from './store-time.js';
import { Budget, finish, type Work } from './work.js';

/** The version of an image. Earlier ones from 6 on differ only by what they cannot have. */
const version = 8;
const versionMin = 6;
/** A client that asks for more than this at once is refused. */
const readBytesMax = 2 ** 28;

/** The beginning of an image. */
interface Header extends TimeRow {
  readonly version: number;
  /** Rows of sessions. */
  readonly sessions: number;
  /** Shards of evicted names. Absent in version 6. */
  readonly shards?: number;
  readonly lastClientId: number;
  readonly term: number;
}

/** Reads the contents of an image. */
export interface ContentsReader {
  /** Reads what has arrived, as far as it is complete. */
  read(cursor: PieceCursor): void;
  /** Replaces the old contents. Throws `RAFT_STORAGE_CORRUPT` if something is missing. */
  finish(): void;
}

/** An entry's place in the log. */
export interface EntryPosition {
  readonly index: number;
  readonly term: number;
}

/** The entry that is being applied, and how far its present batch has come. */
interface OpenEntry extends EntryPosition {
  readonly answered: ((answer: Uint8Array) => void) | undefined;
  commands: number;
  stage: 'next' | 'open' | 'commands' | 'answer';
  session: Session | undefined;
  /** The revision before the batch. */
  revision: number;
  answer: Uint8Array | undefined;
  /** What has to end before the stage goes on. */
  work: Work | undefined;
}

export abstract class StateMachine {
  /** How many changes the contents have had. */
  abstract readonly revision: number;
  /** The number of keys. */
  abstract readonly size: number;
  time: StoreTime = new StoreTime();
  /** Work pauses when this is used up. Without a limit, `apply` does all of it at once. */
  readonly budget: Budget = new Budget();
  readonly #limits: SessionLimits;
  #sessions: SessionTable;
  /** The newest entry that was applied since the start or the last `restore`. */
  #lastApplied = 0;
  #term = 0;
  /** An entry that has paused. */
  #paused: OpenEntry | undefined;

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

  /** The time by which leases and deadlines end, in ms. It never goes back. */
  get nowMs(): number {
    return this.time.nowMs;
  }

  /**
   * Whether an entry is half applied. Until `resume` has ended it, nothing may be read or saved.
   */
  get isBusy(): boolean {
    return this.#paused !== undefined;
  }

  /**
   * Applies an entry. Called once for each entry with commands, in the log's order. `answered` gets
   * the answer to each batch, valid during the call. Returns how many commands of clients there
   * were, or 0 if the entry has paused.
   *
   * A command that cannot be done has an outcome too, the same on every replica, and the rest of
   * the batch goes on. A payload that no client can have written throws before any of it has an
   * effect.
   */
  apply(
    payload: ByteRange,
    { index, term }: EntryPosition,
    answered?: (answer: Uint8Array) => void,
  ): number {
    if (!(index > this.#lastApplied && Number.isSafeInteger(index))) {
      const expected = `a log index after ${this.#lastApplied}`;
      throw new RaftError('RAFT_BROKEN_INVARIANT', `apply expects ${expected}, not ${index}`);
    }
    this.prepare(payload);
    this.#lastApplied = index;
    this.#reader.reset(payload);
    const entry: OpenEntry = {
      index,
      term,
      answered,
      commands: 0,
      stage: 'next',
      session: undefined,
      revision: 0,
      answer: undefined,
      work: undefined,
    };
    if (this.#proceed(entry)) return entry.commands;
    this.#reader.detach();
    this.#paused = entry;
    return 0;
  }

  /** Goes on with the entry that has paused. Returns what `apply` does. */
  resume(): number {
    const entry = this.#paused;
    if (entry === undefined || !this.#proceed(entry)) return 0;
    this.#paused = undefined;
    return entry.commands;
  }

  /**
   * Answers one batch of reads from the state at `index`. The answer is valid until the next call.
   * Unless the batch is atomic, it leaves out the reads that come after `bytesWanted` bytes. Throws
   * `RAFT_VALUE_TOO_LARGE` if the answer is too long.
   */
  query(request: ByteRange, index: number, bytesWanted: number = readBytesMax): ByteRange {
    const reader = this.#questions;
    reader.reset(request);
    if (!reader.nextBatch()) throw new RaftError('RAFT_BROKEN_INVARIANT', 'an empty request');
    this.#reads.begin();
    let isAtomic = false;
    while ((isAtomic || this.#reads.byteLength < bytesWanted) && reader.nextCommand()) {
      isAtomic ||= reader.op === op.atomic;
      if (reader.op === op.atomic) this.#reads.push(outcome.done);
      else this.read(reader, this.#reads);
    }
    return this.#reads.finish(index, this.revision);
  }

  /**
   * The whole state of this moment, with everything that decides how the next entry is applied. The
   * machine may apply entries while the pieces are taken. The next call ends a snapshot that was
   * not read to its end.
   *
   * `bytesMax` is the room for the snapshot. Where there is little, it has fewer old changes.
   */
  snapshot(bytesMax: number = Number.POSITIVE_INFINITY): StateSnapshot {
    const contents = this.contents(bytesMax);
    const { lastClientId, image: rows } = this.#sessions;
    const time = { ...this.time.row, term: this.#term };
    const { images } = this.#sessions.evicted;
    const counts = { sessions: rows.rowCount, shards: images.length };
    const header: Header = { version, ...counts, lastClientId, ...time };
    const before = valuePieces([header], rows, images);
    return {
      next: () => before.next().value ?? contents.next(),
      close: () => {
        before.return(undefined);
        contents.close();
      },
    };
  }

  /** Begins to read another state. */
  restore(): SnapshotReader {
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
        const shard = cursor.value() as ShardSnapshot | undefined;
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
          throw corruptSnapshot(`it ends ${cursor.left} bytes into a part`);
        }
        contents.finish();
        this.#sessions = sessions;
        this.time = new StoreTime(header);
        this.#paused = undefined;
        this.#term = header.term;
        this.#lastApplied = 0;
      },
    };
  }

  /** A short text. Equal states have equal digests; others have different ones, almost surely. */
  digest(): string {
    return finish(this.digesting()) as string;
  }

  /**
   * The digest of this moment, while the machine goes on. `undefined` if `restore` has replaced the
   * state meanwhile.
   */
  *digesting(): Work<string | undefined> {
    const { time } = this;
    const digest = new Digest();
    for (const ms of [time.nowMs, time.sessionMs, time.calendarMs]) digest.number(Math.floor(ms));
    const sessions = digestSessions(this.#sessions, digest);
    const contents = this.digestContents();
    try {
      for (; this.time === time; yield) {
        const step = contents.next();
        if (!step.done) continue;
        yield* sessions;
        return `${step.value}-${digest}`;
      }
      return undefined;
    } finally {
      contents.return('');
    }
  }

  /** Reads a whole entry before it is applied. Throws if no client can have written it. */
  protected prepare(payload: ByteRange): void {
    checkPayload(payload, this.#reader);
  }

  /** When the next thing is due; Infinity if nothing is. */
  abstract readonly nextEndMs: number;
  /** Another leader writes a log of data format 2. */
  protected abstract termBegan(): Work;
  /** A leader has set its clock. */
  protected abstract leaderBegan(): void;
  /** Another run has begun. The threads of the last one were alive at `lastMs`. */
  protected abstract runBegan(lastMs: number): Work;
  /** Does what is due at `nowMs`. */
  protected abstract timePassed(): Work;
  /** Does the command at the reader, and adds its outcome to the answer; or returns that work. */
  protected abstract do(
    command: BatchReader,
    index: number,
    answer: AnswerWriter,
  ): Work | undefined;
  /** Does all commands of an atomic batch, or none. The reader stands at the first one. */
  protected abstract doTogether(batch: BatchReader, answer: AnswerWriter): Work;
  /** A batch is done, and is about to be answered. Lets readers see it, or returns that work. */
  protected abstract publish(): Work | undefined;
  /** Adds the answer to the read at the reader. */
  protected abstract read(question: BatchReader, answer: AnswerWriter): void;
  /** The state without the sessions and the time. */
  protected abstract contents(bytesMax: number): StateSnapshot;
  protected abstract intake(): ContentsReader;
  protected abstract digestContents(): Work<string>;

  /** False if the entry has to pause. This is no generator, which would slow down single writes. */
  #proceed(entry: OpenEntry): boolean {
    for (;;) {
      if (entry.work !== undefined && !entry.work.next().done) return false;
      entry.work = undefined;
      if (entry.stage === 'next') {
        if (!this.#reader.nextBatch()) break;
        entry.work = this.#beginBatch(entry);
      } else if (entry.stage === 'open') {
        entry.work = this.#openBatch(entry);
      } else if (entry.stage === 'commands') {
        entry.work = this.#doNext(entry.index) ?? this.#endBatch(entry);
      } else {
        entry.stage = 'next';
        entry.answered?.(entry.answer as Uint8Array);
      }
    }
    this.#sessions.sweep(entry.index, this.time.sessionMs);
    return true;
  }

  /** The time of the batch comes first, and ends what is due. */
  #beginBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const { time } = this;
    entry.stage = 'open';
    entry.commands += batch.count;
    time.advance(batch.timeMs);
    const isOldTerm = entry.term > this.#term && time.run === undefined;
    this.#term = entry.term;
    if (isOldTerm) return this.#beginOldTerm();
    return this.nextEndMs <= time.nowMs ? this.timePassed() : undefined;
  }

  /** A term in a log of data format 2. */
  *#beginOldTerm(): Work {
    yield* this.termBegan();
    if (this.nextEndMs <= this.nowMs) yield* this.timePassed();
  }

  /** A batch that its session knows gets its earlier answer, and skips its commands. */
  #openBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const { clientId } = batch;
    const { sessionMs } = this.time;
    entry.session = clientId === 0 ? undefined : this.#sessions.open(clientId, batch, sessionMs);
    entry.answer = clientId === 0 ? undefined : this.#earlierAnswer(entry.session, entry.index);
    entry.stage = entry.answer === undefined ? 'commands' : 'answer';
    if (entry.answer !== undefined) return this.publish();
    entry.revision = this.revision;
    this.#answer.begin();
    return undefined;
  }

  #endBatch(entry: OpenEntry): Work | undefined {
    const batch = this.#reader;
    const { firstSerial, count } = batch;
    const { session } = entry;
    const answer = copyOf(this.#answer.finish(entry.index, entry.revision));
    // A batch without commands has no serial number.
    if (session && count > 0) this.#sessions.keep(session, firstSerial, answer);
    if (count === 1 && (batch.op === op.clock || batch.op === op.limit)) entry.commands -= 1;
    entry.answer = answer;
    entry.stage = 'answer';
    return this.publish();
  }

  /** The answer to a batch that must not be applied; `undefined` for a new one. */
  #earlierAnswer(session: Session | undefined, index: number): Uint8Array | undefined {
    const batch = this.#reader;
    if (session === undefined) return this.#refuse(batch, index, outcome.sessionExpired);
    if (batch.firstSerial >= session.floor) return session.recall(batch.firstSerial);
    return this.#refuse(batch, index, outcome.answeredLongAgo);
  }

  /** Does commands up to the end of the batch, or up to work that may pause. Returns that work. */
  #doNext(index: number): Work | undefined {
    const batch = this.#reader;
    const answer = this.#answer;
    const { budget } = this;
    while (batch.nextCommand()) {
      let work: Work | undefined;
      if (batch.op === op.register && batch.clientId === 0) this.#register(batch, answer);
      else if (batch.op === op.claim) answer.push(outcome.claimed);
      else if (batch.op === op.atomic) work = this.doTogether(batch, answer);
      else if (batch.op === op.clock || batch.op === op.calendar) work = this.#setClock(batch);
      else work = this.do(batch, index, answer);
      if (work) return work;
      if (budget.spend()) return pause();
    }
    return undefined;
  }

  *#setClock(command: BatchReader): Work {
    const { time } = this;
    this.#answer.push(outcome.done);
    if (command.op === op.calendar) {
      time.correctCalendar(command.argument(0));
      return;
    }
    this.leaderBegan();
    const reading = {
      run: command.key(),
      clockMs: command.argument(0),
      offsetMs: command.argument(1),
    };
    if (reading.run === time.run) return;
    const { run: lastRun, nowMs: lastMs } = time;
    time.beginRun(reading);
    // Data format 2 has promised each lease and key its whole time after a start.
    if (lastRun === undefined) yield* this.termBegan();
    yield* this.runBegan(lastRun === undefined ? time.nowMs : lastMs);
    yield* this.timePassed();
  }

  #register(batch: BatchReader, answer: AnswerWriter): void {
    const sessions = this.#sessions;
    const session = batch.has(commandFlag.hasArguments)
      ? sessions.resume(batch.key(), this.time.sessionMs)
      : sessions.register(batch.key(), this.time.sessionMs);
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

function* pause(): Work {
  yield;
}

/**
 * Reads the beginning of an image; `undefined` if it has not arrived yet. Throws
 * `RAFT_STORAGE_CORRUPT` for what is no image.
 */
export function readHeader(cursor: PieceCursor): Header | undefined {
  const value = cursor.value();
  if (value === undefined) return undefined;
  const header = Object(value) as Header;
  if (header.version >= versionMin && header.version <= version) return header;
  throw corruptSnapshot(`it has version ${header.version}; ${versionMin} to ${version} are known`);
}
