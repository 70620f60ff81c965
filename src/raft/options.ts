/**
 * Options of the core: documented, defaulted and validated here and nowhere else.
 *
 * All times are in ticks; how long a tick is, only the caller knows.
 */
import {
  type Configuration,
  type ConfigurationOptions,
  createConfiguration,
  membershipOfSnapshot,
  noMembership,
  type RaftMembership,
} from './configuration.js';
import type { EntryHeader, HardState, NodeId } from './message.js';

/** The log as storage found it. */
export interface RecoveredLog {
  /** The newest entry that the state machine's snapshot contains; 0 without a snapshot. */
  readonly snapshotIndex: number;
  /** The term of that entry; 0 without a snapshot. */
  readonly snapshotTerm: number;
  /**
   * The entries still stored, consecutive. The first has at most index `snapshotIndex + 1`: a node
   * keeps older entries for followers that lag.
   */
  readonly entries: readonly EntryHeader[];
  /**
   * The term of the entry just before `entries`. It is needed only if these begin at or below
   * `snapshotIndex`. Without it the first of them serves as the base of the log and can no longer
   * be sent.
   */
  readonly baseTerm?: number;
  /**
   * The members at the snapshot. Use `configurationAt(snapshotIndex)`, or the `membership` of its
   * parts. It may be left out only if the members had never changed by then.
   */
  readonly membership?: RaftMembership;
}

/** How a node starts. All times are in ticks; the caller decides how long a tick is. */
export interface RaftOptions {
  /** The name of this node. */
  readonly id: NodeId;
  /**
   * The members that the cluster began with. A newer configuration in `log` takes their place.
   * Leave it out for a node that joins later: it waits until a leader sends it the log.
   */
  readonly configuration?: ConfigurationOptions;
  /** Term and vote as stored; default term 0 and no vote, a node that never ran. */
  readonly hardState?: HardState;
  /** The log as stored. Default: an empty log. */
  readonly log?: RecoveredLog;
  /** What the state machine has applied already; default `snapshotIndex`. */
  readonly applied?: number;
  /** The shortest election timeout. More than `heartbeatTicks`. */
  readonly electionTicksMin: number;
  /** The longest election timeout. */
  readonly electionTicksMax: number;
  /** Time between two heartbeats of a leader. */
  readonly heartbeatTicks: number;
  /**
   * Draws an election timeout, a whole number from min to max. It is the only source of randomness.
   * Nodes must not share one sequence, or they collide for ever (§5.2).
   */
  readonly drawElectionTicks: (min: number, max: number) => number;
  /**
   * Makes the payload of a configuration entry. It is for a caller that stores and sends only
   * payloads. Default: the payload is empty.
   */
  readonly encodeConfiguration?: (configuration: Configuration) => Uint8Array;
  /** Ask before campaigning (dissertation 9.6); default true. */
  readonly preVote?: boolean;
  /**
   * A leader that hears no quorum for `electionTicksMin` steps down. Voters refuse to depose a
   * leader that they hear (dissertation 4.2.3, 6.2). Leases need it. The same on all nodes; default
   * true.
   */
  readonly checkQuorum?: boolean;
  /** Entries in flight to one follower; default 1,024. */
  readonly inflightEntriesMax?: number;
  /** Payload bytes in flight to one follower; default 8 MiB. One entry always fits. */
  readonly inflightBytesMax?: number;
  /** Payload bytes in one AppendEntries; default 1 MiB. One entry always fits. */
  readonly appendBytesMax?: number;
  /** Payload bytes of own-term entries that a leader holds uncommitted; default 64 MiB. */
  readonly uncommittedBytesMax?: number;
  /** Reads waiting at this node, its own and those of its followers; default 65,536. */
  readonly readsMax?: number;
  /**
   * The clock drift between two nodes during `electionTicksMin`, in ticks; default 2. It is
   * subtracted from the lease, on top of the rounding of ticks.
   */
  readonly leaseDriftTicks?: number;
  /**
   * Whether a live leader may still rely on this node not to vote for another (`reads/lease.ts`).
   * Pass false if all possible leaders are known to be gone: then the node votes and campaigns from
   * its first tick on. Default: true for a node that ran before.
   */
  readonly mayHavePromised?: boolean;
  /**
   * The delay before the first campaign, unless the node has heard a leader. It lets a caller that
   * starts all nodes choose the first candidate with `leaderEnded`, which leaves at most three
   * election timeouts of this wait. Default 0.
   */
  readonly startTicks?: number;
  /**
   * A number that differs at each start of the node. It keeps read ids unique, so that a late
   * answer to an earlier run is not mistaken for a new one. From 0 to 1,000,000; default 0.
   */
  readonly incarnation?: number;
}

/** Options with nothing left open. */
export interface ResolvedRaftOptions extends Required<Omit<RaftOptions, 'configuration'>> {
  /** The members at the snapshot, or at the start of the log. */
  readonly membership: RaftMembership;
}

const kibibyte = 1024;
const mebibyte = 1024 * kibibyte;

/**
 * Fills in the defaults and checks everything. Throws TypeError or RangeError saying what is wrong.
 */
export function resolveOptions(options: RaftOptions): ResolvedRaftOptions {
  const log = options.log ?? { snapshotIndex: 0, snapshotTerm: 0, entries: [] };
  const resolved: ResolvedRaftOptions = {
    ...options,
    membership: firstMembership(options, log),
    hardState: options.hardState ?? { currentTerm: 0 },
    log,
    applied: options.applied ?? log.snapshotIndex,
    encodeConfiguration: options.encodeConfiguration ?? (() => new Uint8Array(0)),
    preVote: options.preVote ?? true,
    checkQuorum: options.checkQuorum ?? true,
    inflightEntriesMax: options.inflightEntriesMax ?? 1024,
    inflightBytesMax: options.inflightBytesMax ?? 8 * mebibyte,
    appendBytesMax: options.appendBytesMax ?? mebibyte,
    uncommittedBytesMax: options.uncommittedBytesMax ?? 64 * mebibyte,
    readsMax: options.readsMax ?? 65_536,
    leaseDriftTicks: options.leaseDriftTicks ?? 2,
    mayHavePromised: options.mayHavePromised ?? (options.hardState?.currentTerm ?? 0) > 0,
    startTicks: options.startTicks ?? 0,
    incarnation: options.incarnation ?? 0,
  };
  if (typeof resolved.id !== 'string' || resolved.id === '') {
    throw new TypeError("id must be the name of a node, such as 'n1'");
  }
  if (typeof resolved.drawElectionTicks !== 'function') {
    throw new TypeError('drawElectionTicks must be a function (min, max) => ticks');
  }
  checkTimes(resolved);
  checkBounds(resolved);
  checkRecovered(resolved);
  return resolved;
}

function firstMembership({ configuration }: RaftOptions, log: RecoveredLog): RaftMembership {
  const given =
    configuration === undefined
      ? noMembership
      : { index: 0, configuration: createConfiguration(configuration) };
  if (log.membership === undefined) return given;
  const { index, configuration: saved } = log.membership;
  checkWhole('log.membership.index', index, 0, log.snapshotIndex);
  if (saved === undefined) throw new TypeError('log.membership must have a configuration');
  if (index === 0 && saved.voters?.length === 0) return given;
  return membershipOfSnapshot({ index, configuration: createConfiguration(saved) }, given);
}

function checkTimes(options: ResolvedRaftOptions): void {
  const { heartbeatTicks, electionTicksMin, electionTicksMax, leaseDriftTicks } = options;
  checkWhole('heartbeatTicks', heartbeatTicks, 1);
  checkWhole('electionTicksMin', electionTicksMin, heartbeatTicks + 1);
  checkWhole('electionTicksMax', electionTicksMax, electionTicksMin);
  checkWhole('startTicks', options.startTicks, 0);
  checkWhole('leaseDriftTicks', leaseDriftTicks, 0, electionTicksMin);
}

function checkBounds(options: ResolvedRaftOptions): void {
  checkWhole('inflightEntriesMax', options.inflightEntriesMax, 1);
  checkWhole('inflightBytesMax', options.inflightBytesMax, 1);
  checkWhole('appendBytesMax', options.appendBytesMax, 1);
  checkWhole('uncommittedBytesMax', options.uncommittedBytesMax, 1);
  checkWhole('readsMax', options.readsMax, 1);
  checkWhole('incarnation', options.incarnation, 0, 1_000_000);
}

function checkRecovered(options: ResolvedRaftOptions): void {
  const { hardState, log, applied } = options;
  checkWhole('hardState.currentTerm', hardState.currentTerm, 0);
  checkWhole('log.snapshotIndex', log.snapshotIndex, 0);
  checkWhole('log.snapshotTerm', log.snapshotTerm, 0, hardState.currentTerm);
  const first = log.entries[0]?.index ?? log.snapshotIndex + 1;
  checkWhole('log.entries[0].index', first, 1, log.snapshotIndex + 1);
  let index = first;
  let term = 0;
  for (const entry of log.entries) {
    // Written out, since a log may hold very many entries and names are needed for bad ones only.
    if (entry.index !== index || entry.term < term || entry.term > hardState.currentTerm) {
      checkWhole('index of a log entry', entry.index, index, index);
      checkWhole(`term of log entry ${index}`, entry.term, term, hardState.currentTerm);
    }
    if (entry.kind === 'configuration' && entry.configuration !== undefined) {
      createConfiguration(entry.configuration);
    }
    index += 1;
    term = entry.term;
  }
  const last = first + log.entries.length - 1;
  if (last < log.snapshotIndex) {
    throw new RangeError(`log.entries end at ${last}, before snapshotIndex ${log.snapshotIndex}`);
  }
  checkWhole('applied', applied, log.snapshotIndex, last);
}

function checkWhole(
  name: string,
  value: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  throw new RangeError(`${name} must be a whole number ${range}, not ${String(value)}`);
}
