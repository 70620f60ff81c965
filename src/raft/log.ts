/**
 * The log as the core sees it: headers only, and where each entry stands on its way to the disk.
 *
 *       baseIndex                stableIndex     untakenIndex          last
 *     ┄┄┄┄┄┄┼────────────────────────┼────────────────┼─────────────────┤
 *     compacted   durable              handed out,       payloads still
 *     (or never   here                 write under way   in the core
 *      held)
 *
 * The payload of an entry stays here until `ready()` has handed it out; from then on storage has
 * it. A log may be long, so it keeps one number for each entry, and makes headers when asked.
 */
import { assert } from './assert.js';
import { membershipOfSnapshot, noMembership, type RaftMembership } from './configuration.js';
import type { Entry, EntryHeader } from './message.js';
import type { RecoveredLog } from './options.js';

/** A maximal stretch of entries of one term; terms never decrease along the log. */
interface TermRun {
  readonly term: number;
  readonly firstIndex: number;
}

/**
 * Invariant: baseIndex <= stableIndex < untakenIndex <= lastIndex + 1.
 */
export interface Log {
  /** The newest entry that is no longer held, and its term. */
  baseIndex: number;
  baseTerm: number;
  /**
   * Payload bytes from the creation of this core through each entry. `bytesThrough[dropped + i]`
   * is for the entry `baseIndex + 1 + i`; the dropped ones are cut off in bulk.
   */
  bytesThrough: number[];
  dropped: number;
  baseBytes: number;
  /** Oldest first. */
  runs: TermRun[];
  /** The held entries that are no commands, oldest first. */
  others: EntryHeader[];
  /** Oldest first, and never empty: the first is committed, and the others are held entries. */
  memberships: RaftMembership[];
  /** Payloads from `untakenIndex` on, not yet handed out. */
  untaken: Uint8Array[];
  untakenIndex: number;
  /** Everything up to here is on stable storage at this node. */
  stableIndex: number;
}

/** A position in the log. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/** Builds the log from what storage recovered; all of it counts as durable. */
export function createLog(recovered: RecoveredLog, membership: RaftMembership = noMembership): Log {
  const { snapshotIndex, snapshotTerm } = recovered;
  let entries = recovered.entries;
  let base: Position = { index: snapshotIndex, term: snapshotTerm };
  const first = entries[0];
  if (first !== undefined && first.index <= snapshotIndex) {
    const baseTerm = first.index === 1 ? 0 : recovered.baseTerm;
    base = baseTerm === undefined ? first : { index: first.index - 1, term: baseTerm };
    if (baseTerm === undefined) entries = entries.slice(1);
  }
  const log: Log = {
    baseIndex: base.index,
    baseTerm: base.term,
    bytesThrough: [],
    dropped: 0,
    baseBytes: 0,
    runs: [],
    others: [],
    memberships: [membership],
    untaken: [],
    untakenIndex: base.index + 1,
    stableIndex: base.index,
  };
  for (const entry of entries) pushHeader(log, headerOf(entry));
  log.stableIndex = lastIndex(log);
  log.untakenIndex = lastIndex(log) + 1;
  return log;
}

export function lastIndex(log: Log): number {
  return log.baseIndex + log.bytesThrough.length - log.dropped;
}

export function lastTerm(log: Log): number {
  return log.runs.at(-1)?.term ?? log.baseTerm;
}

/** Copies the header out of an entry. Commands and noops all get one shape. */
export function headerOf(entry: EntryHeader): EntryHeader {
  const { index, term, kind, byteLength } = entry;
  if (kind !== 'configuration' || entry.configuration === undefined) {
    return { index, term, kind, byteLength };
  }
  return { index, term, kind, byteLength, configuration: entry.configuration };
}

export function newestMembership({ memberships }: Log): RaftMembership {
  return memberships[memberships.length - 1] ?? noMembership;
}

/** The membership that holds at the index. Undefined after the end, or if it is forgotten. */
export function membershipAt(log: Log, index: number): RaftMembership | undefined {
  if (index > lastIndex(log)) return undefined;
  return log.memberships.findLast((membership) => membership.index <= index);
}

/** The entry at the index, if it is held. */
function headerAt(log: Log, index: number): EntryHeader | undefined {
  const term = index > log.baseIndex ? termAt(log, index) : undefined;
  if (term === undefined) return undefined;
  const other = log.others.findLast((header) => header.index <= index);
  if (other?.index === index) return other;
  return { index, term, kind: 'command', byteLength: bytesBetween(log, index - 1, index) | 0 };
}

/**
 * Term of the entry at the index; also answers for the base. Undefined before it and after the end.
 */
export function termAt(log: Log, index: number): number | undefined {
  if (index === log.baseIndex) return log.baseTerm;
  if (!(index > log.baseIndex && index <= lastIndex(log))) return undefined;
  return log.runs.findLast((run) => run.firstIndex <= index)?.term;
}

/** Payload bytes of the entries after one index and up to another, as far as they are held. */
export function bytesBetween(log: Log, afterIndex: number, throughIndex: number): number {
  return bytesUpTo(log, throughIndex) - bytesUpTo(log, afterIndex);
}

/** The headers from one index to another, both inclusive. */
export function headersFrom(log: Log, from: number, to: number): EntryHeader[] {
  const headers: EntryHeader[] = [];
  for (let index = from; index <= to; index += 1) {
    const header = headerAt(log, index);
    if (header !== undefined) headers.push(header);
  }
  return headers;
}

/** Appends one entry with its payload at the end. */
export function append(log: Log, header: EntryHeader, payload: Uint8Array): void {
  assert(header.index === lastIndex(log) + 1, 'an entry is appended right after the last one');
  pushHeader(log, header);
  log.untaken.push(payload);
}

/** Forgets all entries from the index on: a leader has others there. */
export function truncateFrom(log: Log, index: number): void {
  assert(index > log.baseIndex, 'what was compacted is committed and never removed');
  log.bytesThrough.length = slot(log, index);
  while ((log.runs.at(-1)?.firstIndex ?? 0) >= index) log.runs.pop();
  while ((log.others.at(-1)?.index ?? 0) >= index) log.others.pop();
  while (newestMembership(log).index >= index) log.memberships.pop();
  log.untaken.length = Math.max(0, index - log.untakenIndex);
  log.untakenIndex = Math.min(log.untakenIndex, index);
  // What is written now may be the old entry: it no longer counts as stored.
  log.stableIndex = Math.min(log.stableIndex, index - 1);
}

/** Hands out the entries that no `ready()` had yet. */
export function takeUntaken(log: Log): Entry[] {
  const { untaken, untakenIndex } = log;
  if (untaken.length === 0) return [];
  log.untaken = [];
  log.untakenIndex = lastIndex(log) + 1;
  return untaken.map((payload, i) => {
    const header = headerAt(log, untakenIndex + i);
    assert(header !== undefined, 'every payload in the core has its header');
    const { index, term, kind, byteLength } = header;
    if (kind === 'configuration') return { ...header, payload };
    return { index, term, kind, byteLength, payload };
  });
}

/**
 * The last position that is not above the given index and whose term is not above the given term.
 * In logs of two nodes, all positions between the result and the given one are sure to differ.
 */
export function lastNotAbove(log: Log, { index, term }: Position): Position {
  let limit = Math.min(index, lastIndex(log));
  for (let i = log.runs.length - 1; i >= 0 && limit > log.baseIndex; i -= 1) {
    const run = log.runs[i];
    if (run === undefined || run.firstIndex > limit) continue;
    if (run.term <= term) return { index: limit, term: run.term };
    limit = run.firstIndex - 1;
  }
  // At the base or before it, where everything is committed and so the same everywhere.
  return { index: log.baseIndex, term: log.baseTerm };
}

/** Forgets the metadata of all entries up to the index. */
export function compactThrough(log: Log, index: number): void {
  const header = headerAt(log, index);
  if (header === undefined) return;
  assert(index <= log.stableIndex, 'only durable entries are compacted');
  log.baseBytes = bytesUpTo(log, index);
  log.dropped += index - log.baseIndex;
  log.baseIndex = index;
  log.baseTerm = header.term;
  if (log.dropped >= 256 && log.dropped * 2 >= log.bytesThrough.length) {
    log.bytesThrough = log.bytesThrough.slice(log.dropped);
    log.dropped = 0;
  }
  log.others = log.others.filter((other) => other.index > index);
  while ((log.memberships[1]?.index ?? Number.POSITIVE_INFINITY) <= index) log.memberships.shift();
  const keep = log.runs.findLastIndex((run) => run.firstIndex <= index + 1);
  log.runs.splice(0, index === lastIndex(log) ? log.runs.length : Math.max(0, keep));
}

/**
 * A snapshot has taken the place of everything up to a position. If the log holds the entry there
 * with the same term it goes on behind it; else it is forgotten (§7).
 */
export function restoreLog(log: Log, { index, term }: Position, saved?: RaftMembership): void {
  assert(index > log.baseIndex, 'a snapshot that is installed is ahead of the last one');
  assert(log.untaken.length === 0, 'a snapshot is installed when all entries were handed out');
  if (termAt(log, index) === term) {
    log.stableIndex = Math.max(log.stableIndex, index);
    compactThrough(log, index);
    log.memberships[0] = membershipOfSnapshot(saved, log.memberships[0] ?? noMembership);
    return;
  }
  log.memberships = [membershipOfSnapshot(saved, log.memberships[0] ?? noMembership)];
  log.baseBytes = bytesUpTo(log, lastIndex(log));
  log.baseIndex = index;
  log.baseTerm = term;
  log.bytesThrough = [];
  log.dropped = 0;
  log.runs = [];
  log.others = [];
  log.untakenIndex = index + 1;
  log.stableIndex = index;
}

/** The newest index behind which the log holds at least so many payload bytes; the base if none. */
export function indexLeaving(log: Log, byteLength: number): number {
  const limit = bytesUpTo(log, lastIndex(log)) - byteLength;
  let [low, high] = [log.baseIndex, lastIndex(log)];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (bytesUpTo(log, middle) <= limit) low = middle;
    else high = middle - 1;
  }
  return low;
}

function slot(log: Log, index: number): number {
  return log.dropped + index - log.baseIndex - 1;
}

function bytesUpTo(log: Log, index: number): number {
  if (index <= log.baseIndex) return log.baseBytes;
  return log.bytesThrough[slot(log, index)] ?? log.baseBytes;
}

function pushHeader(log: Log, header: EntryHeader): void {
  const bytes = bytesUpTo(log, lastIndex(log)) + header.byteLength;
  if (lastTerm(log) !== header.term || log.runs.length === 0) {
    log.runs.push({ term: header.term, firstIndex: header.index });
  }
  if (header.kind === 'configuration' && header.configuration !== undefined) {
    const { index, configuration } = header;
    // At a start, entries that the snapshot covers may be older than its membership.
    if (index > newestMembership(log).index) log.memberships.push({ index, configuration });
  }
  if (header.kind !== 'command') log.others.push(header);
  log.bytesThrough.push(bytes);
}
