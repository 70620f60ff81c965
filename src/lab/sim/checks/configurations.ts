/**
 * The simulator's checks on Raft membership changes (dissertation, chapter 4). `Configurations`
 * tracks every configuration entry that any leader has appended, and whether it was committed or
 * discarded (`taken back`). `Invariants` feeds it the appends, commits and elections of all nodes.
 *
 * It checks that changes happen one at a time and through joint consensus, that each node uses the
 * newest configuration in its log, and that every commit and election had a quorum. It computes
 * quorums with its own code, so it can also find a bug in `raft/quorum.ts`.
 *
 * An _operator_ is whoever requests a change. In a joint configuration, `voters` are the new voters
 * and `outgoing` are the old ones.
 */
import type { Configuration, Entry, RaftMembership } from '../../../raft/index.ts';
import type { SimNode } from '../node.ts';
import type { ClusterHistory, Report } from './cluster-history.ts';

/** A tracked configuration entry. The initial configuration has index 0. */
interface TrackedConfiguration extends RaftMembership {
  readonly term: number;
  fate: 'pending' | 'committed' | 'taken back';
  /** Whether an operator proposed this entry. All other entries leave a joint configuration. */
  readonly isProposed: boolean;
}

export interface ConfigurationsOptions {
  readonly initialMembers: readonly string[];
  /** The nodes that currently exist. The array is updated in place. */
  readonly nodes: readonly SimNode[];
  readonly clusterHistory: ClusterHistory;
  readonly report: Report;
  /** Counts a situation that the run has reached, for the coverage statistics. */
  readonly countCoverage: (what: string) => void;
}

export class Configurations {
  /** The ids of all nodes that have ever been in a committed configuration. */
  readonly everMembers: Set<string>;
  /** The number of configuration entries that have been committed or discarded so far. */
  decided = 0;
  readonly #options: ConfigurationsOptions;
  readonly #initial: TrackedConfiguration;
  /** All configuration entries, highest index first. */
  readonly #entries: TrackedConfiguration[] = [];
  #pending: TrackedConfiguration[] = [];
  #committed: TrackedConfiguration;

  constructor(options: ConfigurationsOptions) {
    const configuration = { voters: options.initialMembers, learners: [] };
    this.#options = options;
    this.#initial = {
      index: 0,
      term: 0,
      configuration,
      fate: 'committed',
      isProposed: false,
    };
    this.#committed = this.#initial;
    this.everMembers = new Set(options.initialMembers);
  }

  /** The newest committed configuration. */
  get committed(): RaftMembership {
    return this.#committed;
  }

  /**
   * The configurations that can still take effect: the newest committed one, and all pending ones.
   */
  get possible(): Configuration[] {
    return [this.#committed, ...this.#pending].map(({ configuration }) => configuration);
  }

  mayBeMember(id: string): boolean {
    return this.possible.some((configuration) => idsOf(configuration).includes(id));
  }

  /**
   * Records that a leader has just accepted a change, and checks that its entry has the requested
   * `voters`.
   */
  proposed(node: SimNode, voters: readonly string[]): void {
    const raft = node.booted?.raft;
    if (raft === undefined) return;
    this.#options.countCoverage('change begun');
    this.#add(node, { ...raft.membership, term: raft.currentTerm, isProposed: true });
    if (sorted(raft.configuration.voters) === sorted(voters)) return;
    const text =
      `${node.id} appended ${textOf(raft.membership)}, ` +
      `but the requested voters were ${sorted(voters)}.`;
    this.#options.report('a change does what was asked', text);
  }

  /** Records the configuration entries among those that a node is about to store. */
  append(node: SimNode, entries: readonly Entry[]): void {
    for (const { index, term, configuration } of entries) {
      if (configuration === undefined) continue;
      if (this.#entries.some((known) => known.index === index && known.term === term)) continue;
      this.#add(node, { index, term, configuration, isProposed: false });
    }
  }

  /**
   * Checks that a quorum has stored the entry at `index`, when `node` is the first to know that it
   * is committed. By Log Matching, the earlier entries are then stored too.
   */
  commit(node: SimNode, index: number): void {
    const newest = this.#newestAt(node);
    // A leader may have left the joint configuration in the same loop iteration as the commit. Any
    // other node does not know which configuration the leader used.
    const counted =
      node.booted?.raft.role === 'leader'
        ? [
            newest,
            ...this.#pending.filter((one) => one.configuration.outgoing && this.#has(node, one)),
          ]
        : [this.#committed, ...this.#pending];
    this.#checkStored(node, index, counted);
    for (const entry of this.#decide()) {
      if (entry.configuration.outgoing) this.#checkStored(node, entry.index, [entry]);
    }
  }

  /**
   * Checks a node after a loop iteration. Its Raft core must use the newest configuration in its
   * log, and its state machine must hold the newest one that it has applied.
   */
  turned(node: SimNode): void {
    const { booted, id } = node;
    if (this.#entries.length === 0 || booted === undefined) return;
    const { raft, machine, replica } = booted;
    const { report } = this.#options;
    const newest = this.#newestAt(node);
    if (!isSame(raft.membership, newest)) {
      const text =
        `${id} uses ${textOf(raft.membership)}, but ` +
        `the newest one in its log is ${textOf(newest)}.`;
      report('a node counts with the newest configuration in its log', text);
    }
    const applied = this.#newestAt(node, replica.lastApplied);
    const saved = machine.membership ?? this.#initial;
    if (!isSame(saved, applied)) {
      const where =
        `After applying entry ${replica.lastApplied}, ` +
        `the state machine of ${id} had ${textOf(saved)}`;
      report('a state has the members of its index', `${where} instead of ${textOf(applied)}.`);
    }
    if (raft.role === 'follower' || votes(newest, id)) return;
    // A node that has just lost its vote may still campaign, because it may be the only one that
    // has the entry which removed it (dissertation 4.2.2).
    if (votes(this.#newestAt(node, newest.index - 1), id)) return;
    report(
      'only a voter campaigns',
      `${id} is a ${raft.role}, although it is not a voter in ${textOf(newest)}.`,
    );
  }

  /** Checks that a newly elected leader received the votes of a quorum of its configuration. */
  elected(node: SimNode, term: number): void {
    const { clusterHistory, report } = this.#options;
    const entry = this.#entries.find((one) => one.term < term && this.#has(node, one));
    if (entry === undefined) return;
    const hasVoted = (id: string): boolean =>
      id === node.id || clusterHistory.voteOf(id, term) === node.id;
    if (isQuorum(entry.configuration, hasVoted)) return;
    const voters = idsOf(entry.configuration).filter(hasVoted).join(', ') || 'nobody';
    const text =
      `${node.id} became the leader in term ${term} with votes ` +
      `from ${voters}, which is not a quorum of ${textOf(entry)}.`;
    report('a leader has the votes of a quorum', text);
  }

  #add(node: SimNode, fields: Omit<TrackedConfiguration, 'fate'>): void {
    const entry: TrackedConfiguration = { ...fields, fate: 'pending' };
    this.#checkRules(node, entry, this.#newestAt(node, entry.index - 1));
    this.#entries.push(entry);
    this.#entries.sort((one, other) => other.index - one.index);
    this.#pending = [...this.#pending, entry].sort((one, other) => one.index - other.index);
    // If a deposed leader appended the entry, it is already certain that it will be discarded.
    this.#decide();
  }

  #checkRules(
    { id, booted }: SimNode,
    entry: TrackedConfiguration,
    before: TrackedConfiguration,
  ): void {
    const { report } = this.#options;
    const commitIndex = booted?.raft.commitIndex ?? 0;
    const text = `${id} appended ${textOf(entry)} after ${textOf(before)}`;
    const { voters, outgoing } = before.configuration;
    if (booted?.raft.termAt(commitIndex) !== entry.term) {
      const why = `although it had not yet committed an entry in term ${entry.term}`;
      report('a change follows a commit of the own term', `${text}, ${why}.`);
    }
    if (commitIndex < before.index || entry.isProposed === (outgoing !== undefined)) {
      report(
        'one change at a time',
        `${text}, which overlaps with another membership change. Its commit index was ${commitIndex}.`,
      );
    }
    const next = entry.configuration;
    const kept = outgoing === undefined ? (next.outgoing ?? next.voters) : next.voters;
    if (sorted(kept) !== sorted(voters))
      report(
        'voters change by joint consensus',
        `${text}, which changes the voters without joint consensus.`,
      );
  }

  /**
   * Marks pending entries as committed or discarded where that is known. Returns the newly
   * committed ones.
   */
  #decide(): TrackedConfiguration[] {
    if (this.#pending.length === 0) return [];
    const { clusterHistory, countCoverage } = this.#options;
    const newestTerm = clusterHistory.committedTerm(clusterHistory.commitIndex) ?? 0;
    const decided = this.#pending.filter(({ index, term }) => {
      return index <= clusterHistory.commitIndex || term < newestTerm;
    });
    this.#pending = this.#pending.filter((entry) => !decided.includes(entry));
    this.decided += decided.length;
    for (const entry of decided) {
      entry.fate =
        clusterHistory.committedTerm(entry.index) === entry.term ? 'committed' : 'taken back';
      if (entry.isProposed) countCoverage(`change ${entry.fate}`);
      if (entry.fate !== 'committed') continue;
      const hasEnded = this.#committed.configuration.outgoing !== undefined;
      if (hasEnded && entry.configuration.voters.length === 1) countCoverage('down to one voter');
      this.#committed = entry;
      for (const id of idsOf(entry.configuration)) this.everMembers.add(id);
    }
    return decided.filter(({ fate }) => fate === 'committed');
  }

  /**
   * Checks that the entry at `index` is durable on a quorum of at least one configuration in
   * `counted`.
   */
  #checkStored(node: SimNode, index: number, counted: readonly TrackedConfiguration[]): void {
    const { nodes, clusterHistory, report } = this.#options;
    const term = clusterHistory.committedTerm(index);
    const holders = nodes.filter(({ disk: { durable } }) => {
      return durable.termAt(index) === term || durable.snapshotIndex >= index;
    });
    const holds = (id: string): boolean => holders.some((holder) => holder.id === id);
    if (counted.some(({ configuration }) => isQuorum(configuration, holds))) return;
    const held = holders.map(({ id }) => id).join(', ') || 'nobody';
    const among = counted.map(textOf).join(' or ');
    const text =
      `${node.id} committed entry ${index} when it was ` +
      `stored by ${held}, which is not a quorum of ${among}.`;
    report('committed is on a quorum', text);
  }

  /** Returns the newest configuration at or below index `through` in a node's log or snapshot. */
  #newestAt(node: SimNode, through = Number.POSITIVE_INFINITY): TrackedConfiguration {
    const found = this.#entries.find((entry) => entry.index <= through && this.#has(node, entry));
    return found ?? this.#initial;
  }

  /** Whether a node has this configuration entry in its log or its snapshot. */
  #has({ booted, storage }: SimNode, { index, term }: TrackedConfiguration): boolean {
    const held = booted?.raft.termAt(index);
    if (held !== undefined) return held === term;
    const isSaved = index <= (storage?.log.snapshotIndex ?? 0);
    return isSaved && this.#options.clusterHistory.committedTerm(index) === term;
  }
}

function isQuorum({ voters, outgoing }: Configuration, counts: (id: string) => boolean): boolean {
  const isMajority = (ids: readonly string[]): boolean => {
    return 2 * ids.filter(counts).length > ids.length;
  };
  return isMajority(voters) && (outgoing === undefined || isMajority(outgoing));
}

function votes(
  { configuration: { voters, outgoing = [] } }: TrackedConfiguration,
  id: string,
): boolean {
  return voters.includes(id) || outgoing.includes(id);
}

function idsOf({ voters, outgoing = [], learners }: Configuration): string[] {
  return [...new Set([...voters, ...outgoing, ...learners])];
}

function sorted(ids: readonly string[]): string {
  return ids.toSorted().join(' ');
}

function isSame(one: RaftMembership, other: RaftMembership): boolean {
  return one.index === other.index && textOf(one) === textOf(other);
}

/**
 * Caches the results of `textOf`, because every loop iteration compares configurations by their
 * text.
 */
const texts = new WeakMap<RaftMembership, string>();

/** Formats a configuration, as in `configuration 7 (voters n1 n2; outgoing n1; learners n3)`. */
function textOf(membership: RaftMembership): string {
  const known = texts.get(membership);
  if (known !== undefined) return known;
  const lists = (['voters', 'outgoing', 'learners', 'demoted'] as const).flatMap((name) => {
    const ids = membership.configuration[name] ?? [];
    return ids.length === 0 ? [] : `${name} ${sorted(ids)}`;
  });
  const text = `configuration ${membership.index} (${lists.join('; ')})`;
  texts.set(membership, text);
  return text;
}
