/**
 * The replicated state: keys with their history, leases, and custom machines.
 *
 * Every command that changes keys takes one revision, however many keys it changes. An atomic batch
 * counts as one command. What a command does is in `contents.ts`.
 */

import { checkOption, whole } from '../options.js';
import { type AnswerWriter, numbersAsBytes } from '../protocol/answer.js';
import type { ByteRange } from '../protocol/bytes.js';
import { BatchReader, op } from '../protocol/command.js';
import { type Outcome, outcome } from '../protocol/outcome.js';
import { PieceBuffer, type StateSnapshot } from '../protocol/snapshot-format.js';
import { readUtf8 } from '../protocol/text.js';
import { decodeValue, type Value } from '../protocol/value.js';
import { adoptImport, stagePart } from './commands/import-commands.js';
import {
  doForLeases,
  isForLeases,
  readLocks,
  readTickets,
  timesLeft,
} from './commands/lease-commands.js';
import { exceeds, leaseBytes } from './commands/quota.js';
import { Contents, isForKeys } from './contents.js';
import { digestOf } from './digest/contents-digest.js';
import { type HistoryLimits, historyLimitsOf } from './keys/history.js';
import { firstRevision, type Records } from './keys/records.js';
import { valueBytesOf, valueStartOf } from './keys/version.js';
import type { LeaseTable } from './leases/lease-table.js';
import type { MachineHost } from './machine-host.js';
import { Pages, reserveStoreMemory } from './memory/memory.js';
import { publishPromise, publishShift, publishTerm } from './memory/published.js';
import { addEntry, readPage } from './queries/range-read.js';
import type { SessionLimits } from './sessions/session.js';
import { contentsReaderOf, snapshotOf } from './snapshot/contents-snapshot.js';
import { type ContentsReader, StateMachine } from './state-machine.js';
import type { Work } from './work.js';

const keysLimit = 2 ** 23;
/** The answer to a batch that is longer has no further values. Replicas keep it for repeats. */
const valuesBytesMax = 2 ** 24;

/** Changes that are published in the time of one step of work. */
const publishedPerStep = 16;
/** Changes that each batch may forget besides as many as it has made. */
const forgottenMin = 64;
/** Changes whose forgetting may wait for the end of the turn. */
const unforgottenMax = 2_048;

/** Limits that every member of a cluster must have alike, for ever. */
export interface StoreOptions extends SessionLimits, Partial<HistoryLimits> {
  /** The most keys, 1 to 8,388,608 (the default). A `set` of one more ends as `full`. */
  readonly keysMax?: number;
}

/** What belongs to one life of a node. */
export interface StoreParts {
  /** Shared with readers in other threads. Default: new memory. */
  readonly memory?: SharedArrayBuffer | undefined;
  /** By name. Default: none. */
  readonly machines?: ReadonlyMap<string, MachineHost>;
}

const keysOption = whole({ min: 1, max: keysLimit, default: keysLimit });

export class StoreStateMachine extends StateMachine {
  /** Hears when a ticket gets its lock after a wait, or loses it by force. */
  onLockUpdate: LeaseTable['onUpdate'];
  readonly #keysMax: number;
  readonly #memory: Pages;
  readonly #machines: ReadonlyMap<string, MachineHost>;
  #contents: Contents;
  /** What is being restored, in the same memory. */
  #coming: Contents | undefined;

  /** Changes that the next `tidy` may forget, to keep pace with the writes. */
  #unforgotten = 0;

  readonly #reader = new BatchReader();

  constructor(options: StoreOptions = {}, { memory, machines = new Map() }: StoreParts = {}) {
    super(options);
    this.#keysMax = checkOption(keysOption, 'keysMax', options.keysMax);
    this.#memory = new Pages(memory ?? reserveStoreMemory());
    this.#machines = machines;
    // Readers may still look at what an earlier life of the node has left.
    publishTerm(this.#memory, undefined);
    this.#contents = this.#newContents();
    this.#contents.records.history.limits = historyLimitsOf(options);
    this.#contents.records.publishAll();
  }

  get size(): number {
    return this.#contents.records.size;
  }

  get keysMax(): number {
    return this.#keysMax;
  }

  /** Bytes that count against the limit of the store. Only those of the keys are exact. */
  get byteLength(): number {
    const { records, leases, staged } = this.#contents;
    let byteLength = records.byteLength + leaseBytes * leases.size + (staged?.byteLength ?? 0);
    for (const { measuredBytes } of this.#machines.values()) byteLength += measuredBytes;
    return byteLength;
  }

  /** Bytes of the commands of custom machines since their states were measured. */
  get unmeasuredBytes(): number {
    let byteLength = 0;
    for (const { unmeasuredBytes } of this.#machines.values()) byteLength += unmeasuredBytes;
    return byteLength;
  }

  get revision(): number {
    return this.#contents.records.revision;
  }

  get records(): Records {
    return this.#contents.records;
  }

  get leases(): LeaseTable {
    return this.#contents.leases;
  }

  get nextEndMs(): number {
    return Math.min(this.#contents.nextEndMs, this.#contents.staged?.endsAtMs ?? Infinity);
  }

  /**
   * The term in which other threads may read this memory: the node leads and has applied an entry
   * of that term. `undefined`: they may not.
   */
  set readableTerm(term: number | undefined) {
    publishShift(this.#memory, this.time.shiftMs);
    publishTerm(this.#memory, term);
  }

  /** The newest term in which this node votes. Set it before anybody can hear of the vote. */
  set promisedTerm(term: number) {
    publishPromise(this.#memory, term);
  }

  /** All keys with their values. */
  entries(): Map<string, Value> {
    const { records } = this.#contents;
    const { all, memory } = records;
    const entries = new Map<string, Value>();
    for (let key = records.next(all); key !== 0; key = records.next(all)) {
      const version = records.newest(key);
      if (version === 0) continue;
      const text = records.textOf(key);
      const start = valueStartOf(version);
      const value = decodeValue(memory.bytes, start, start + valueBytesOf(memory, version));
      entries.set(readUtf8(text, 0, text.length), value);
    }
    return entries;
  }

  /** The pieces of `timesLeft`. They begin anew if a snapshot replaces the state meanwhile. */
  *timesLeft(): Work<Float64Array[]> {
    const contents = this.#contents;
    const pieces: Float64Array[] = [];
    for (const piece of timesLeft(contents, this.time)) {
      pieces.push(piece);
      yield;
      if (contents !== this.#contents) return yield* this.timesLeft();
    }
    return pieces;
  }

  /**
   * Frees history that nobody needs: as much as ordinary writes have added, and what the budget
   * allows. True if there is more.
   */
  tidy(): boolean {
    const { records, compacted } = this.#contents;
    if (this.isBusy) return false;
    const extra = records.history.hasMore ? Math.max(this.budget.left, 0) : 0;
    if (this.#unforgotten + extra > 0) records.forget(compacted, this.#unforgotten + extra);
    this.#unforgotten = 0;
    return records.history.hasMore;
  }

  protected override prepare(payload: ByteRange): void {
    this.#reader.reset(payload);
    this.#contents.records.foresee(this.#reader);
  }

  protected termBegan(): Work {
    return this.leases.renewAll(this.nowMs, this.budget);
  }

  protected leaderBegan(): void {
    this.#contents.bytesMax = Number.POSITIVE_INFINITY;
  }

  protected runBegan(lastMs: number): Work {
    publishShift(this.#memory, this.time.shiftMs);
    this.#contents.staged = undefined;
    return this.leases.orphanAll(lastMs, this.budget);
  }

  protected timePassed(): Work {
    const { staged } = this.#contents;
    if (staged !== undefined && staged.endsAtMs <= this.nowMs) this.#contents.staged = undefined;
    return this.#contents.expire(this.nowMs, this.budget);
  }

  protected publish(): Work | undefined {
    const { records, compacted } = this.#contents;
    const { unpublished } = records;
    const { left } = this.budget;
    if (unpublished > publishedPerStep * Math.max(left, forgottenMin)) return this.#publishSlowly();
    records.publish();
    this.#unforgotten += Math.min(unpublished, Math.max(left, 0)) + forgottenMin;
    // Mostly the answers leave first, and `tidy` follows. A long entry cannot wait for that.
    const hasBudget = left < Number.POSITIVE_INFINITY;
    if (hasBudget && this.#unforgotten <= unforgottenMax) return undefined;
    records.forget(compacted, hasBudget ? this.#unforgotten : left);
    this.#unforgotten = 0;
    return undefined;
  }

  *#publishSlowly(): Work {
    const { records, compacted } = this.#contents;
    while (records.unpublished > 0) {
      records.prepublish(Math.min(records.unpublished, publishedPerStep));
      if (this.budget.spend()) yield;
    }
    records.publish();
    records.forget(compacted, forgottenMin);
  }

  protected do(command: BatchReader, index: number, answer: AnswerWriter): Work | undefined {
    const contents = this.#contents;
    const mayExceed = contents.bytesMax < Number.POSITIVE_INFINITY || command.op === op.full;
    if (mayExceed && exceeds(command, contents)) {
      answer.push(outcome.full);
      return undefined;
    }
    if (command.op !== op.set && !isForKeys(command)) return this.#doOther(command, index, answer);
    const problem = contents.problemWith(command);
    if (problem !== undefined) {
      this.#explain(problem, command, answer);
      return undefined;
    }
    contents.records.revision += 1;
    const code = contents.do(command, this.time);
    if (code !== outcome.ok) contents.records.revision -= 1;
    answer.push(code, contents.result);
    return undefined;
  }

  #doOther(command: BatchReader, index: number, answer: AnswerWriter): Work | undefined {
    const { time, budget } = this;
    const target = { contents: this.#contents, machines: this.#machines, time, budget };
    if (command.op === op.limit) {
      this.#contents.bytesMax = command.argument(0);
      answer.push(outcome.done);
      return undefined;
    }
    if (isForLeases(command)) return doForLeases(target, command, answer);
    if (command.op === op.deleteSpan) return this.#deleteSpan(command, answer);
    if (command.op === op.adopt) return adoptImport(target, command, answer);
    const machine = command.op === op.command ? this.#machines.get(command.key()) : undefined;
    if (machine !== undefined) machine.do(command, index, time.calendarMs, answer);
    else if (command.op === op.stage) answer.push(stagePart(this.#contents, command, time.nowMs));
    else answer.push(outcome.refused);
    return undefined;
  }

  *#deleteSpan(command: BatchReader, answer: AnswerWriter): Work {
    const contents = this.#contents;
    contents.records.revision += 1;
    const code = yield* contents.deleteSpan(command, this.budget);
    if (code !== outcome.ok) contents.records.revision -= 1;
    answer.push(code, contents.result);
  }

  protected *doTogether(batch: BatchReader, answer: AnswerWriter): Work {
    const { budget } = this;
    const contents = this.#contents;
    let problem: Outcome | undefined;
    let added = 0;
    while (batch.nextCommand()) {
      problem ??= contents.problemWith(batch, added);
      if (exceeds(batch, contents)) problem ??= outcome.full;
      if (contents.isNew(batch)) added += 1;
      if (budget.spend()) yield;
    }
    batch.rewind();
    batch.nextCommand();
    if (problem !== undefined) {
      answer.push(problem);
      // Whoever has failed wants to know what is there now.
      while (batch.nextCommand()) {
        if (batch.op === op.check) this.#explain(outcome.mismatch, batch, answer);
        else answer.push(contents.problemWith(batch) ?? outcome.refused);
        if (budget.spend()) yield;
      }
      return;
    }
    contents.records.revision += 1;
    const results: [Outcome, Buffer | undefined][] = [];
    while (batch.nextCommand()) {
      const isSpan = batch.op === op.deleteSpan;
      const code = isSpan
        ? yield* contents.deleteSpan(batch, budget)
        : contents.do(batch, this.time);
      results.push([code, contents.result]);
      if (budget.spend()) yield;
    }
    const isChanged = results.some(([code]) => code === outcome.ok);
    if (!isChanged) contents.records.revision -= 1;
    answer.push(isChanged ? outcome.ok : outcome.done);
    // Together they have taken one revision, and the first outcome says so.
    for (const [code, result] of results)
      answer.push(code === outcome.ok ? outcome.done : code, result);
  }

  protected read(question: BatchReader, answer: AnswerWriter): void {
    const { records } = this.#contents;
    if (question.op === op.query) {
      const machine = this.#machines.get(question.key());
      if (machine === undefined) answer.push(outcome.refused);
      else machine.read(question, answer);
      return;
    }
    if (question.op === op.locks || question.op === op.tickets) {
      if (question.op === op.locks) readLocks(this.leases, question, answer);
      else readTickets(this.leases, question, answer);
      return;
    }
    const problem = this.#problemWithRevision(question);
    if (problem !== undefined) this.#explain(problem, question, answer);
    else if (question.op === op.page) readPage(question, records, answer);
    else if (question.op === op.get) this.#get(question, answer);
    else answer.push(outcome.refused);
  }

  protected contents(bytesMax: number): StateSnapshot {
    return snapshotOf(this.#contents, this.#machines, bytesMax);
  }

  protected intake(): ContentsReader {
    this.#coming?.records.clear();
    const coming = this.#newContents();
    this.#coming = coming;
    return contentsReaderOf(coming, this.#machines, () => {
      const old = this.#contents;
      this.#coming = undefined;
      this.#contents = coming;
      coming.records.history.takeOver(old.records.history);
      coming.records.publishAll();
      old.records.clear();
    });
  }

  protected digestContents(): Work<string> {
    return digestOf(this.#contents, this.#machines);
  }

  #newContents(): Contents {
    const contents = new Contents(this.#memory, this.#keysMax);
    contents.leases.onUpdate = (ticket, state) => this.onLockUpdate?.(ticket, state);
    return contents;
  }

  #get(question: BatchReader, answer: AnswerWriter): void {
    const { records } = this.#contents;
    const { memory } = records;
    const revision = question.argument(0) || records.revision;
    const version = records.at(this.#contents.keyOf(question), revision);
    const start = valueStartOf(version);
    if (version === 0) answer.push(outcome.absent);
    else answer.push(outcome.ok, memory.bytes, start, start + valueBytesOf(memory, version));
  }

  /** Whether a read names a revision that is forgotten, or does not exist yet. */
  #problemWithRevision(question: BatchReader): Outcome | undefined {
    const { records, compacted } = this.#contents;
    const revision = question.argument(question.op === op.page ? 1 : 0);
    if (revision === 0) return undefined;
    // Nothing happened before the first revision.
    if (Math.max(revision, firstRevision) < Math.max(compacted, records.history.oldest))
      return outcome.compacted;
    return revision > records.revision ? outcome.future : undefined;
  }

  /** Adds a problem to the answer, with what its caller wants to know about it. */
  #explain(problem: Outcome, command: BatchReader, answer: AnswerWriter): void {
    const { records, compacted } = this.#contents;
    if (problem === outcome.compacted) {
      // Replicas have histories of different lengths, but give the same answers to commands.
      const oldest = command.op === op.compact ? firstRevision : records.history.oldest;
      answer.push(problem, numbersAsBytes(Math.max(compacted, oldest)));
    } else if (problem === outcome.future) {
      answer.push(problem, numbersAsBytes(records.revision));
    } else if (problem === outcome.mismatch) {
      const key = this.#contents.keyOf(command);
      const version = records.newest(key);
      const entry = new PieceBuffer(2 ** 8);
      const hasValue = answer.byteLength < valuesBytesMax;
      if (version !== 0) addEntry(entry, records, key, version, hasValue);
      answer.push(problem, version === 0 ? undefined : Buffer.from(entry.take()));
    } else {
      answer.push(problem);
    }
  }
}
