/**
 * The Raft core's in-memory view of the log. It holds entry metadata (index, term, kind, size) and
 * tracks how far the entries have been persisted. The payloads live in the caller's storage.
 *
 *           baseIndex               stableIndex        untakenIndex            lastIndex
 *     ┄┄┄┄┄┄┄┄┄┄┼────────────────────────┼──────────────────┼──────────────────────┤
 *     compacted (or       durable on       handed to caller,   not handed out yet,
 *     never received)     this node        write in progress   payloads still here
 *
 * A new entry is "untaken" until `Raft.ready()` hands it to the caller for persisting, and only
 * until then does the core keep its payload. Because a log can be long, the representation is
 * compact: one number per entry (a running total of payload bytes), run-length encoded terms, and
 * full headers only for the rare entries that are not commands. Other headers are built on demand.
 */
import { assert } from './assert.ts';
import { membershipOfSnapshot, noMembership, type RaftMembership } from './configuration.ts';
import type { Entry, EntryHeader } from './message.ts';
import type { RecoveredLog } from './options.ts';

/** A maximal run of consecutive entries with the same term. Terms never decrease along the log. */
interface TermRun {
  readonly term: number;
  readonly firstIndex: number;
}

/**
 * The metadata of the entries from `baseIndex + 1` to `log.lastIndex`.
 *
 * Invariant: baseIndex <= stableIndex < untakenIndex <= lastIndex + 1.
 */
export interface Log {
  /** The index of the entry just before the first retained one. `baseTerm` is its term. */
  baseIndex: number;
  baseTerm: number;
  /** The index and term of the last entry, or those of the base if no entry is retained. */
  lastIndex: number;
  lastTerm: number;
  /**
   * Running totals of payload bytes, one per entry, counted from the creation of this log.
   * `bytesThrough[dropped + i]` is the total up to and including entry `baseIndex + 1 + i`.
   */
  bytesThrough: number[];
  /** How many leading elements of `bytesThrough` are compacted. They are removed in bulk. */
  dropped: number;
  /** The running total of payload bytes at `baseIndex`. */
  baseBytes: number;
  /** The terms of the retained entries, oldest first. */
  runs: TermRun[];
  /** The headers of the retained entries that are not commands, oldest first. */
  nonCommands: EntryHeader[];
  /**
   * The configurations in the log, oldest first. Never empty: the first is committed, and each of
   * the others belongs to a retained entry.
   */
  memberships: RaftMembership[];
  /** The payloads of the entries from `untakenIndex` on, which no `Ready` has included yet. */
  untaken: Uint8Array[];
  untakenIndex: number;
  /** The highest index up to which the log is on this node's stable storage. */
  stableIndex: number;
}

/** The index and term of a log entry. */
export interface Position {
  readonly index: number;
  readonly term: number;
}

/**
 * Builds the log from what storage recovered at startup. All recovered entries count as durable.
 */
export function createLog(recovered: RecoveredLog, membership: RaftMembership = noMembership): Log {
  const { snapshotIndex, snapshotTerm } = recovered;
  let entries = recovered.entries;
  let base: Position = { index: snapshotIndex, term: snapshotTerm };
  const first = entries[0];
  // Entries that the snapshot already covers are kept for lagging followers, so the base is just
  // before the first of them. If the term there is unknown, the first entry itself becomes the
  // base.
  if (first !== undefined && first.index <= snapshotIndex) {
    const baseTerm = first.index === 1 ? 0 : recovered.baseTerm;
    base = baseTerm === undefined ? first : { index: first.index - 1, term: baseTerm };
    if (baseTerm === undefined) entries = entries.slice(1);
  }
  const log: Log = {
    baseIndex: base.index,
    baseTerm: base.term,
    lastIndex: base.index,
    lastTerm: base.term,
    bytesThrough: [],
    dropped: 0,
    baseBytes: 0,
    runs: [],
    nonCommands: [],
    memberships: [membership],
    untaken: [],
    untakenIndex: base.index + 1,
    stableIndex: base.index,
  };
  for (const entry of entries) pushHeader(log, headerOf(entry));
  log.stableIndex = log.lastIndex;
  log.untakenIndex = log.lastIndex + 1;
  return log;
}

/** Copies an entry's header, without the payload. Commands and no-ops share one object shape. */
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

/**
 * Returns the membership in effect at `index`. Returns undefined if the index is past the end of
 * the log, or if compaction has discarded that membership.
 */
export function membershipAt(log: Log, index: number): RaftMembership | undefined {
  if (index > log.lastIndex) return undefined;
  return log.memberships.findLast((membership) => membership.index <= index);
}

/** Returns the header of the entry at `index`, or undefined if the log does not contain it. */
function headerAt(log: Log, index: number): EntryHeader | undefined {
  const term = index > log.baseIndex ? termAt(log, index) : undefined;
  if (term === undefined) return undefined;
  // Nearly every entry comes after the last one that is not a command.
  const mayBeOther = index <= (log.nonCommands.at(-1)?.index ?? 0);
  const other = mayBeOther ? log.nonCommands.find((header) => header.index === index) : undefined;
  if (other !== undefined) return other;
  return { index, term, kind: 'command', byteLength: bytesBetween(log, index - 1, index) | 0 };
}

/** Returns the term at `index`, or undefined unless `baseIndex <= index <= log.lastIndex`. */
export function termAt(log: Log, index: number): number | undefined {
  if (index === log.baseIndex) return log.baseTerm;
  if (!(index > log.baseIndex && index <= log.lastIndex)) return undefined;
  if (index >= (log.runs.at(-1)?.firstIndex ?? 0)) return log.lastTerm;
  return log.runs.findLast((run) => run.firstIndex <= index)?.term;
}

/** Sums the payload bytes of the retained entries in the range (`afterIndex`, `throughIndex`]. */
export function bytesBetween(log: Log, afterIndex: number, throughIndex: number): number {
  return bytesUpTo(log, throughIndex) - bytesUpTo(log, afterIndex);
}

/** Returns the headers of the entries in the inclusive range [`from`, `to`]. */
export function headersFrom(log: Log, from: number, to: number): EntryHeader[] {
  const headers: EntryHeader[] = [];
  for (let index = from; index <= to; index += 1) {
    const header = headerAt(log, index);
    if (header !== undefined) headers.push(header);
  }
  return headers;
}

/** Appends an entry, and keeps its payload until `takeNewEntries` hands it out. */
export function append(log: Log, header: EntryHeader, payload: Uint8Array): void {
  assert(
    header.index === log.lastIndex + 1,
    "A new log entry's index must directly follow the last index.",
  );
  pushHeader(log, header);
  log.untaken.push(payload);
}

/** Removes the entry at `index` and all later ones, because they conflict with the leader's log. */
export function truncateFrom(log: Log, index: number): void {
  assert(
    index > log.baseIndex,
    'The log must not be truncated at a compacted entry, which is committed.',
  );
  log.bytesThrough.length -= log.lastIndex - index + 1;
  while ((log.runs.at(-1)?.firstIndex ?? 0) >= index) log.runs.pop();
  log.lastIndex = index - 1;
  log.lastTerm = log.runs.at(-1)?.term ?? log.baseTerm;
  while ((log.nonCommands.at(-1)?.index ?? 0) >= index) log.nonCommands.pop();
  while (newestMembership(log).index >= index) log.memberships.pop();
  log.untaken.length = Math.max(0, index - log.untakenIndex);
  log.untakenIndex = Math.min(log.untakenIndex, index);
  // Storage may still hold the removed entries, so these indexes no longer count as durable.
  log.stableIndex = Math.min(log.stableIndex, index - 1);
}

/** Returns the entries that no `Ready` has included yet, and releases their payloads. */
export function takeNewEntries(log: Log): Entry[] {
  const { untaken, untakenIndex } = log;
  if (untaken.length === 0) return [];
  log.untaken = [];
  log.untakenIndex = log.lastIndex + 1;
  return untaken.map((payload, i) => {
    const header = headerAt(log, untakenIndex + i);
    assert(header !== undefined, 'Every new payload must have a matching entry in the log.');
    const { index, term, kind, byteLength } = header;
    if (kind === 'configuration') return { ...header, payload };
    return { index, term, kind, byteLength, payload };
  });
}

/**
 * Returns the last position whose index and term are both at most the given ones, or the base if
 * there is none.
 *
 * Both sides use this to skip whole terms after a rejected AppendEntries. Given a position in
 * another node's log, the two logs are certain to differ at every index after the result, up to
 * that position.
 */
export function lastPossibleMatch(log: Log, { index, term }: Position): Position {
  let limit = Math.min(index, log.lastIndex);
  for (let i = log.runs.length - 1; i >= 0 && limit > log.baseIndex; i -= 1) {
    const run = log.runs[i];
    if (run === undefined || run.firstIndex > limit) continue;
    if (run.term <= term) return { index: limit, term: run.term };
    limit = run.firstIndex - 1;
  }
  // Everything up to the base is committed, and is therefore identical on all nodes.
  return { index: log.baseIndex, term: log.baseTerm };
}

/** Discards the metadata of the entries up to and including `index`, which becomes the new base. */
export function compactThrough(log: Log, index: number): void {
  const header = headerAt(log, index);
  if (header === undefined) return;
  assert(
    index <= log.stableIndex,
    'Log entries must be durable before they are compacted.',
    'caller',
  );
  log.baseBytes = bytesUpTo(log, index);
  log.dropped += index - log.baseIndex;
  log.baseIndex = index;
  log.baseTerm = header.term;
  if (log.dropped >= 256 && log.dropped * 2 >= log.bytesThrough.length) {
    log.bytesThrough = log.bytesThrough.slice(log.dropped);
    log.dropped = 0;
  }
  log.nonCommands = log.nonCommands.filter((other) => other.index > index);
  while ((log.memberships[1]?.index ?? Number.POSITIVE_INFINITY) <= index) log.memberships.shift();
  const keep = log.runs.findLastIndex((run) => run.firstIndex <= index + 1);
  log.runs.splice(0, index === log.lastIndex ? log.runs.length : Math.max(0, keep));
}

/**
 * Updates the log after a snapshot up to (`index`, `term`) was installed (§7). If the log contains
 * that entry, the entries after it are kept. Otherwise the whole log is discarded. `saved` is the
 * membership that came with the snapshot.
 */
export function restoreLog(log: Log, { index, term }: Position, saved?: RaftMembership): void {
  assert(
    index > log.baseIndex,
    'An installed snapshot must be newer than the compacted part of the log.',
    'caller',
  );
  assert(
    log.untaken.length === 0,
    'A snapshot must not be installed until ready() has returned all new log entries.',
    'caller',
  );
  if (termAt(log, index) === term) {
    log.stableIndex = Math.max(log.stableIndex, index);
    compactThrough(log, index);
    log.memberships[0] = membershipOfSnapshot(saved, log.memberships[0] ?? noMembership);
    return;
  }
  log.memberships = [membershipOfSnapshot(saved, log.memberships[0] ?? noMembership)];
  log.baseBytes = bytesUpTo(log, log.lastIndex);
  log.baseIndex = index;
  log.baseTerm = term;
  log.lastIndex = index;
  log.lastTerm = term;
  log.bytesThrough = [];
  log.dropped = 0;
  log.runs = [];
  log.nonCommands = [];
  log.untakenIndex = index + 1;
  log.stableIndex = index;
}

/**
 * Returns the highest index that has at least `byteLength` payload bytes after it, or `baseIndex`
 * if there is none. Compacting through that index leaves a log tail of at least that size.
 */
export function indexLeaving(log: Log, byteLength: number): number {
  const limit = bytesUpTo(log, log.lastIndex) - byteLength;
  let [low, high] = [log.baseIndex, log.lastIndex];
  while (low < high) {
    const middle = Math.ceil((low + high) / 2);
    if (bytesUpTo(log, middle) <= limit) low = middle;
    else high = middle - 1;
  }
  return low;
}

function bytesUpTo(log: Log, index: number): number {
  if (index <= log.baseIndex) return log.baseBytes;
  return log.bytesThrough[log.dropped + index - log.baseIndex - 1] ?? log.baseBytes;
}

function pushHeader(log: Log, header: EntryHeader): void {
  const bytes = (log.bytesThrough.at(-1) ?? log.baseBytes) + header.byteLength;
  if (log.lastTerm !== header.term || log.runs.length === 0) {
    log.runs.push({ term: header.term, firstIndex: header.index });
  }
  if (header.kind === 'configuration' && header.configuration !== undefined) {
    const { index, configuration } = header;
    // At startup, a recovered entry that the snapshot covers may hold an older configuration than
    // the snapshot does.
    if (index > newestMembership(log).index) log.memberships.push({ index, configuration });
  }
  if (header.kind !== 'command') log.nonCommands.push(header);
  log.bytesThrough.push(bytes);
  log.lastIndex = header.index;
  log.lastTerm = header.term;
}
