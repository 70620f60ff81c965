/**
 * The constructor options of the Raft core (`Raft`). This file is the only place that documents
 * them, applies their defaults and validates them. Besides tuning parameters, the options carry the
 * state that a restarting node recovered from storage: its term, vote and log metadata.
 *
 * All durations are in ticks, the core's abstract unit of time. The caller decides how long a tick
 * is.
 */
import {
  type Configuration,
  type ConfigurationOptions,
  createConfiguration,
  membershipOfSnapshot,
  noMembership,
  type RaftMembership,
} from './configuration.ts';
import type { EntryHeader, HardState, NodeId } from './message.ts';

/**
 * A description of a node's stored log and snapshot, which you pass to `Raft` after a restart. It
 * contains only metadata, such as indexes and terms. Entry payloads stay in your storage.
 */
export interface RecoveredLog {
  /** The index of the last entry that the snapshot covers, or 0 without a snapshot. */
  readonly snapshotIndex: number;
  /** The term of the last entry that the snapshot covers, or 0 without a snapshot. */
  readonly snapshotTerm: number;
  /**
   * The header of each stored log entry, that is, the entry without its payload. The indexes must
   * be consecutive. The first index is at most `snapshotIndex + 1`. It can be lower, because a node
   * keeps older entries for lagging followers.
   */
  readonly entries: readonly EntryHeader[];
  /**
   * The term of the log entry just before `entries[0]`, the first stored entry. Pass it if the
   * snapshot also covers `entries[0]`. If you omit it in that case, the node treats `entries[0]` as
   * compacted and cannot send it to followers. Instead of storing this term, you can therefore keep
   * one extra entry at the start of the log. In all other cases, the term is not needed.
   */
  readonly baseTerm?: number;
  /**
   * The cluster membership as of the last entry that the stored snapshot covers. If this node took
   * the snapshot, pass what `Raft.configurationAt(snapshotIndex)` returned. If the leader sent the
   * snapshot, pass the `membership` field of the leader's InstallSnapshot messages. You may omit
   * this field only if the cluster still had its initial membership at that entry.
   */
  readonly membership?: RaftMembership;
}

/**
 * The options of a `Raft` node. All durations are in ticks, and the caller decides how long a tick
 * is.
 */
export interface RaftOptions {
  /** The id of this node. */
  readonly id: NodeId;
  /**
   * The initial members of the cluster. A newer configuration in `log` takes precedence. Omit this
   * option for a node that joins later, which then waits until a leader sends it the log.
   */
  readonly configuration?: ConfigurationOptions | undefined;
  /** The term and vote that the node persisted. Default: term 0 and no vote, as for a new node. */
  readonly hardState?: HardState | undefined;
  /**
   * A description of the log that the node stored before a restart, without entry payloads.
   * Default: an empty log.
   */
  readonly log?: RecoveredLog | undefined;
  /**
   * The highest log index that the state machine has already applied. Default: `log.snapshotIndex`.
   */
  readonly applied?: number | undefined;
  /** The minimum election timeout, in ticks. Must be greater than `heartbeatTicks`. */
  readonly electionTicksMin: number;
  /** The maximum election timeout, in ticks. Must be at least `electionTicksMin`. */
  readonly electionTicksMax: number;
  /** The interval between a leader's heartbeats, in ticks. */
  readonly heartbeatTicks: number;
  /**
   * Returns a random election timeout in ticks, an integer from `min` to `max`. A `Raft` node has
   * no other source of randomness. Each node needs a different random sequence, or elections can
   * end in split votes indefinitely (Raft paper §5.2).
   */
  readonly drawElectionTicks: (min: number, max: number) => number;
  /**
   * Encodes a cluster configuration as bytes, which become the payload of its log entry. Use this
   * option if your storage or transport keeps only an entry's payload, and would lose its
   * `configuration` field. Default: the payload is empty.
   */
  readonly encodeConfiguration?: ((configuration: Configuration) => Uint8Array) | undefined;
  /** Whether to run a PreVote round before each election (Raft dissertation 9.6). Default: true. */
  readonly preVote?: boolean | undefined;
  /**
   * Whether a leader steps down after `electionTicksMin` without contact with a quorum. With this
   * option, nodes also reject vote requests while they are in contact with a leader (Raft
   * dissertation 4.2.3, 6.2). Lease reads require it. Use the same value on all nodes. Default:
   * true.
   */
  readonly checkQuorum?: boolean | undefined;
  /**
   * @internal Whether a leader sends entries in bulk to the peers that no majority needs
   * (`spare-peers.ts`). Use the same value on all nodes. Default: false.
   */
  readonly sparesPeers?: boolean | undefined;
  /** The maximum number of unacknowledged entries per follower. Default: 1,024. */
  readonly inflightEntriesMax?: number | undefined;
  /**
   * The maximum number of unacknowledged payload bytes per follower. A single entry may exceed the
   * limit. Default: 8 MiB.
   */
  readonly inflightBytesMax?: number | undefined;
  /**
   * The maximum number of payload bytes in one AppendEntries. A single entry may exceed the limit.
   * Default: 1 MiB.
   */
  readonly appendBytesMax?: number | undefined;
  /**
   * The maximum total payload size of a leader's uncommitted entries, in bytes. Only entries from
   * the leader's current term count. Beyond this limit, the leader rejects proposals. Default: 64
   * MiB.
   */
  readonly uncommittedBytesMax?: number | undefined;
  /** The maximum number of pending ReadIndex reads, local or from followers. Default: 65,536. */
  readonly readsMax?: number | undefined;
  /**
   * The maximum clock drift between two nodes over a period of `electionTicksMin`, in ticks. A
   * leader can serve reads without contacting a quorum while it holds a read lease. The lease is
   * shortened by this many ticks, plus a margin for rounding. Default: 2.
   */
  readonly leaseDriftTicks?: number | undefined;
  /**
   * Whether this node may have promised a leader, before restarting, not to vote for others.
   *
   * A follower makes this short-lived promise each time it hears from a leader. The leader relies
   * on these promises to serve reads without contacting a quorum (a read lease). If this option is
   * true, the node keeps such a promise for `electionTicksMin` after it starts. Pass false if all
   * possible leaders are known to have stopped, so that the node can vote and campaign from its
   * first tick. Default: true for a node that ran before.
   */
  readonly mayHavePromised?: boolean | undefined;
  /**
   * The minimum delay before the node starts its first election, in ticks.
   *
   * The delay ends early if the node hears from a leader. If you start all the nodes yourself, the
   * delay gives you time to choose the first candidate.
   * `raft.leaderEnded(term, { campaigns: true })` tells the chosen node that the leader of `term`
   * is gone, and makes it start an election immediately. Without `campaigns`, that call only
   * shortens the remaining delay to at most three election timeouts. Default: 0.
   */
  readonly startTicks?: number | undefined;
  /**
   * A number that must be different each time the node starts. The node uses it to keep the ids of
   * its ReadIndex requests unique across restarts. Otherwise a late response to a request from
   * before a restart could be taken for the response to a new request. An integer from 0 to
   * 1,000,000. Default: 0.
   */
  readonly incarnation?: number | undefined;
}

/** Validated options, with all defaults applied. */
export interface ResolvedRaftOptions extends Filled<Omit<RaftOptions, 'configuration'>> {
  /** The membership in effect at the snapshot, or at the start of the log. */
  readonly membership: RaftMembership;
}

const kibibyte = 1024;
const mebibyte = 1024 * kibibyte;

/**
 * Applies the defaults and validates the options. Throws a TypeError or RangeError if one is
 * invalid.
 */
export function resolveOptions(options: RaftOptions): ResolvedRaftOptions {
  const log = options.log ?? { snapshotIndex: 0, snapshotTerm: 0, entries: [] };
  const resolved: ResolvedRaftOptions = {
    ...options,
    membership: baseMembership(options, log),
    hardState: options.hardState ?? { currentTerm: 0 },
    log,
    applied: options.applied ?? log.snapshotIndex,
    encodeConfiguration: options.encodeConfiguration ?? (() => new Uint8Array(0)),
    preVote: options.preVote ?? true,
    checkQuorum: options.checkQuorum ?? true,
    sparesPeers: options.sparesPeers ?? false,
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
    throw new TypeError("'id' must be a non-empty string that names the node, such as 'n1'.");
  }
  if (typeof resolved.drawElectionTicks !== 'function') {
    throw new TypeError(
      "'drawElectionTicks' must be a function (min, max) that returns a " +
        'random election timeout in ticks.',
    );
  }
  checkTimes(resolved);
  checkLimits(resolved);
  checkRecovered(resolved);
  return resolved;
}

/** Returns the membership that the log starts from: the snapshot's, or else the initial one. */
function baseMembership({ configuration }: RaftOptions, log: RecoveredLog): RaftMembership {
  const given =
    configuration === undefined
      ? noMembership
      : { index: 0, configuration: createConfiguration(configuration) };
  if (log.membership === undefined) return given;
  const { index, configuration: saved } = log.membership;
  checkInteger(
    'log.membership.index',
    index,
    0,
    log.snapshotIndex,
    "It cannot exceed 'log.snapshotIndex'.",
  );
  if (saved === undefined) throw new TypeError("'log.membership' must have a 'configuration'.");
  if (index === 0 && saved.voters?.length === 0) return given;
  return membershipOfSnapshot({ index, configuration: createConfiguration(saved) }, given);
}

function checkTimes(options: ResolvedRaftOptions): void {
  const { heartbeatTicks, electionTicksMin, electionTicksMax, leaseDriftTicks } = options;
  checkInteger('heartbeatTicks', heartbeatTicks, 1);
  checkInteger(
    'electionTicksMin',
    electionTicksMin,
    heartbeatTicks + 1,
    undefined,
    "It must be greater than 'heartbeatTicks'.",
  );
  checkInteger(
    'electionTicksMax',
    electionTicksMax,
    electionTicksMin,
    undefined,
    "It cannot be less than 'electionTicksMin'.",
  );
  checkInteger('startTicks', options.startTicks, 0);
  checkInteger(
    'leaseDriftTicks',
    leaseDriftTicks,
    0,
    electionTicksMin,
    "It cannot exceed 'electionTicksMin'.",
  );
}

function checkLimits(options: ResolvedRaftOptions): void {
  checkInteger('inflightEntriesMax', options.inflightEntriesMax, 1);
  checkInteger('inflightBytesMax', options.inflightBytesMax, 1);
  checkInteger('appendBytesMax', options.appendBytesMax, 1);
  checkInteger('uncommittedBytesMax', options.uncommittedBytesMax, 1);
  checkInteger('readsMax', options.readsMax, 1);
  checkInteger('incarnation', options.incarnation, 0, 1_000_000);
}

function checkRecovered(options: ResolvedRaftOptions): void {
  const { hardState, log, applied } = options;
  checkInteger('hardState.currentTerm', hardState.currentTerm, 0);
  checkInteger('log.snapshotIndex', log.snapshotIndex, 0);
  checkInteger(
    'log.snapshotTerm',
    log.snapshotTerm,
    0,
    hardState.currentTerm,
    "It cannot exceed 'hardState.currentTerm'.",
  );
  const first = log.entries[0]?.index ?? log.snapshotIndex + 1;
  checkInteger(
    'log.entries[0].index',
    first,
    1,
    log.snapshotIndex + 1,
    "There must be no gap between 'log.snapshotIndex' and the first entry.",
  );
  let index = first;
  let term = 0;
  for (const entry of log.entries) {
    // A log can be very long, so test inline first and build the error labels only for a bad entry.
    if (entry.index !== index) {
      throw new RangeError(
        "The indexes in 'log.entries' must be consecutive, " +
          `but found index ${String(entry.index)} where ${index} was expected.`,
      );
    }
    if (entry.term < term || entry.term > hardState.currentTerm) {
      checkInteger(
        `The term of log entry ${index}`,
        entry.term,
        term,
        hardState.currentTerm,
        "Terms in 'log.entries' cannot decrease or exceed 'hardState.currentTerm'.",
      );
    }
    if (entry.kind === 'configuration' && entry.configuration !== undefined) {
      createConfiguration(entry.configuration);
    }
    index += 1;
    term = entry.term;
  }
  const last = first + log.entries.length - 1;
  if (last < log.snapshotIndex) {
    throw new RangeError(
      `'log.entries' ends at index ${last}, but must reach ` +
        `'log.snapshotIndex' (${log.snapshotIndex}) or be empty.`,
    );
  }
  checkInteger(
    'applied',
    applied,
    log.snapshotIndex,
    last,
    "It must lie between 'log.snapshotIndex' and the index of the last log entry.",
  );
}

/** `why` is a sentence that explains a range that depends on other options. */
function checkInteger(
  name: string,
  value: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
  why?: string,
): void {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return;
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  const problem = `${name} must be an integer ${range}, but is ${String(value)}.`;
  throw new RangeError(why === undefined ? problem : `${problem} ${why}`);
}

type Filled<T> = { [Name in keyof T]-?: Exclude<T[Name], undefined> };
