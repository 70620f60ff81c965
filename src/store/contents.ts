/**
 * The keys and leases of a store, and what each command does to the keys. The commands for leases
 * and locks are in `lease-commands.ts`.
 *
 * A command is first judged and then done. So commands that belong together are judged as a whole
 * before any of them has an effect.
 */
import { numbersAsBytes } from '../protocol/answer.js';
import { bytesIn } from '../protocol/bytes.js';
import { type BatchReader, commandFlag, op } from '../protocol/command.js';
import { firstDeadlineId, leaseOfDeadline } from '../protocol/entry.js';
import { isExpected } from '../protocol/expected-value.js';
import { numberAt, numberLike } from '../protocol/number.js';
import { type Outcome, outcome } from '../protocol/outcome.js';
import type { StagedImport } from './commands/import-commands.js';
import { Records } from './keys/records.js';
import { revisionOf, valueBytesOf, valueStartOf } from './keys/version.js';
import { LeaseTable } from './leases/lease-table.js';
import type { Address, Pages } from './memory/memory.js';
import type { StoreTime } from './store-time.js';
import type { Budget, Work } from './work.js';

/**
 * Bytes of all keys and values: 1.75 GiB. A record takes up to twice its length (`slab.ts`), and
 * the history needs memory, too. All that must fit into 4 GiB.
 */
export const stateBytesMax: number = 7 * 2 ** 28;
/** Instead of a revision: every one will do. */
export const anyRevision = -1;

const keyOps: ReadonlySet<number> = new Set([
  op.set,
  op.cas,
  op.increment,
  op.delete,
  op.check,
  op.compact,
]);

/** Whether `Contents.do` does this command. */
export function isForKeys(command: BatchReader): boolean {
  return keyOps.has(command.op);
}

export class Contents {
  readonly records: Records;
  readonly leases: LeaseTable = new LeaseTable();
  /** The state after an older revision may not be read. */
  compacted = 0;
  /** The limit that the leader has logged; see `quota.ts`. */
  bytesMax: number = Number.POSITIVE_INFINITY;
  staged: StagedImport | undefined;
  /** What the last command has to say besides its outcome. */
  result: Buffer | undefined;
  readonly #keysMax: number;

  constructor(memory: Pages, keysMax: number) {
    this.#keysMax = keysMax;
    this.records = new Records(memory, (leaseId) => {
      const isOfWrite = leaseId < firstDeadlineId && this.leases.get(leaseId)?.isOfWrite;
      if (isOfWrite && this.records.leased.firstOf(leaseId) === 0) this.leases.end(leaseId);
    });
  }

  /** When the next lease or key ends; Infinity if none does. */
  get nextEndMs(): number {
    return Math.min(this.leases.nextEndMs, this.records.leased.nextDeadlineMs);
  }

  /** The key of a command, or 0. It may have no value. */
  keyOf(command: BatchReader): Address {
    return this.records.find(command, command.keyStart, command.keyEnd);
  }

  /** Whether a command of an atomic batch makes a new key. */
  isNew(command: BatchReader): boolean {
    const isWrite = command.op === op.set || command.op === op.increment;
    return isWrite && this.records.newest(this.keyOf(command)) === 0;
  }

  /** Why a command cannot be done, after `added` new keys; `undefined` if it can. */
  problemWith(command: BatchReader, added = 0): Outcome | undefined {
    switch (command.op) {
      case op.set:
        if (!command.has(commandFlag.hasArguments)) return this.#roomProblem(command, added);
        if (!this.#hasRevision(command)) return outcome.mismatch;
        if (!this.#hasLease(command.argument(1))) return outcome.leaseEnded;
        return this.#roomProblem(command, added);
      case op.cas:
        if (!this.#isExpected(command)) return outcome.mismatch;
        return command.has(commandFlag.deletes) ? undefined : this.#roomProblem(command, added);
      case op.increment:
        if (this.#sum(command) === undefined) return outcome.notNumber;
        return this.#roomProblem(command, added);
      case op.delete:
      case op.check:
        return this.#hasRevision(command) ? undefined : outcome.mismatch;
      case op.compact:
        if (command.argument(0) > this.records.revision) return outcome.future;
        return command.argument(0) > this.compacted ? undefined : outcome.compacted;
      case op.deleteSpan:
        return undefined;
      default:
        return outcome.refused;
    }
  }

  /** Does a command without a problem, as a part of the newest revision. Not `op.deleteSpan`. */
  do(command: BatchReader, time: StoreTime): Outcome {
    this.result = undefined;
    switch (command.op) {
      case op.set:
        if (!command.has(commandFlag.hasArguments)) return this.#set(command, 0);
        return this.#set(command, this.#leaseFor(command.argument(2), time) || command.argument(1));
      case op.cas:
        if (!command.has(commandFlag.deletes)) return this.#set(command, 0);
        // It expected no key, and there is none.
        return this.#delete(command) === outcome.ok ? outcome.ok : outcome.done;
      case op.increment:
        return this.#increment(command, time);
      case op.delete:
        return this.#delete(command);
      case op.compact:
        this.compacted = command.argument(0);
        return outcome.done;
      default:
        return outcome.done;
    }
  }

  /** As `do`, for `op.deleteSpan`. */
  *deleteSpan(command: BatchReader, budget: Budget): Work<Outcome> {
    const { records } = this;
    const stretch = records.stretchOf(command);
    let count = 0;
    // A deleted key stays in its place until its history is forgotten.
    for (let key = records.next(stretch); key !== 0; key = records.next(stretch)) {
      if (records.newest(key) !== 0) {
        records.delete(key);
        count += 1;
      }
      if (budget.spend()) yield;
    }
    this.result = numbersAsBytes(count);
    return count > 0 ? outcome.ok : outcome.absent;
  }

  /** Ends a lease, and deletes its keys in their order. True if it had any. */
  *endLease(leaseId: number, budget: Budget): Work<boolean> {
    const { records } = this;
    this.leases.end(leaseId);
    let key = records.leased.firstOf(leaseId);
    const hasKeys = key !== 0;
    for (; key !== 0; key = records.leased.firstOf(leaseId)) {
      records.delete(key);
      if (budget.spend(2)) yield;
    }
    if (budget.spend()) yield;
    return hasKeys;
  }

  /**
   * Ends what is due. Each lease with keys takes a revision, and so does each key with a deadline.
   */
  *expire(nowMs: number, budget: Budget): Work {
    const { records, leases } = this;
    for (let id = leases.due(nowMs); id !== undefined; id = leases.due(nowMs)) {
      records.revision += 1;
      if (!(yield* this.endLease(id, budget))) records.revision -= 1;
    }
    while (records.leased.nextDeadlineMs <= nowMs) {
      records.revision += 1;
      records.delete(records.leased.firstFrom(firstDeadlineId));
      if (budget.spend(2)) yield;
    }
  }

  /** A deadline counts as long as a key has it. */
  #hasLease(leaseId: number): boolean {
    if (leaseId >= firstDeadlineId) return this.records.leased.firstOf(leaseId) !== 0;
    return leaseId === 0 || this.leases.get(leaseId) !== undefined;
  }

  /** Whether a key has the revision that the command requires; 0 for a key without a value. */
  #hasRevision(command: BatchReader): boolean {
    const wanted = command.has(commandFlag.hasArguments) ? command.argument(0) : anyRevision;
    if (wanted === anyRevision) return true;
    const version = this.records.newest(this.keyOf(command));
    return wanted === (version === 0 ? 0 : revisionOf(this.records.memory, version));
  }

  #isExpected(command: BatchReader): boolean {
    const { records } = this;
    const version = records.newest(this.keyOf(command));
    if (command.has(commandFlag.expectsAbsent) || version === 0) {
      return command.has(commandFlag.expectsAbsent) && version === 0;
    }
    const start = valueStartOf(version);
    const end = start + valueBytesOf(records.memory, version);
    const { bytes, valueEnd, argumentsEnd } = command;
    const isHash = command.has(commandFlag.expectsHash);
    const stored = records.memory.bytes;
    if (!isHash && stored.compare(bytes, valueEnd, argumentsEnd, start, end) === 0) return true;
    return isExpected(bytesIn({ bytes: stored, start, end }), {
      bytes: bytesIn({ bytes, start: valueEnd, end: argumentsEnd }),
      isHash,
      isOfBalsa: command.has(commandFlag.isOfBalsa),
    });
  }

  /**
   * A store with all its keys still accepts any value for them. One with all its bytes accepts
   * those that are not longer.
   */
  #roomProblem(command: BatchReader, added: number): Outcome | undefined {
    const { records } = this;
    const hasBytes = records.byteLength + command.valueEnd - command.keyStart <= stateBytesMax;
    if (hasBytes && records.size + added < this.#keysMax) return undefined;
    const version = records.newest(this.keyOf(command));
    if (version === 0) return outcome.full;
    const isLonger = command.valueEnd - command.keyEnd > valueBytesOf(records.memory, version);
    return isLonger && !hasBytes ? outcome.full : undefined;
  }

  #set(command: BatchReader, leaseId: number): Outcome {
    const { keyStart, keyEnd, valueEnd } = command;
    const key = this.records.findNext(command);
    this.records.set(key, command, keyStart, keyEnd, keyEnd, valueEnd, leaseId);
    return outcome.ok;
  }

  /** 0 for no time limit. A log of data format 2 is replayed with the leases that it opened. */
  #leaseFor(ttlMs: number, { run, nowMs }: StoreTime): number {
    if (ttlMs === 0) return 0;
    if (run !== undefined) return leaseOfDeadline(nowMs + ttlMs);
    return this.leases.open(nowMs, { ttlMs, owner: '', isOfWrite: true }).leaseId;
  }

  #delete(command: BatchReader): Outcome {
    const key = this.keyOf(command);
    if (this.records.newest(key) === 0) return outcome.absent;
    this.records.delete(key);
    return outcome.ok;
  }

  /** The number after an increment; `undefined` if it would not be a finite number. */
  #sum(command: BatchReader): number | undefined {
    const { records } = this;
    const by = numberAt(command.bytes, command.keyEnd, command.valueEnd);
    const version = records.newest(this.keyOf(command));
    if (version === 0 || by === undefined) return by;
    const start = valueStartOf(version);
    const end = start + valueBytesOf(records.memory, version);
    const number = numberAt(records.memory.bytes, start, end);
    return number !== undefined && Number.isFinite(number + by) ? number + by : undefined;
  }

  #increment(command: BatchReader, time: StoreTime): Outcome {
    const { bytes, keyStart, keyEnd } = command;
    const number = numberLike(bytes[keyEnd], this.#sum(command) ?? 0);
    const pair = Buffer.concat([bytes.subarray(keyStart, keyEnd), number]);
    const source = { bytes: pair, view: new DataView(pair.buffer, pair.byteOffset, pair.length) };
    const keyBytes = keyEnd - keyStart;
    const key = this.keyOf(command);
    const version = this.records.newest(key);
    const leaseId =
      version === 0 ? this.#leaseFor(command.argument(0), time) : this.records.leaseOf(version);
    this.records.set(key, source, 0, keyBytes, keyBytes, pair.length, leaseId);
    this.result = number;
    return outcome.ok;
  }
}
