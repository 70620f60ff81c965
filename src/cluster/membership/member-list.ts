/**
 * The in-memory view of a running cluster's membership, kept on the thread that created the
 * cluster: which nodes exist, which of them vote, and which names are available for new nodes.
 *
 * It combines the nodes that this process has created with the newest Raft configuration that a
 * leader has reported. A new node is "tentative" until the change that adds it completes. The name
 * of a removed node that may have voted is never reused, so that its old votes cannot count again.
 * `membershipRecord` returns the state in the form that is stored on disk.
 */

import { describe, optionError } from '../../base/options/options.ts';
import { isRole } from '../../network/selector.ts';
import { isVoter } from '../../raft/configuration.ts';
import type { Configuration, NodeId, RaftMembership } from '../../raft/index.ts';
import type { MembershipRecord } from './membership-record.ts';

/** A configuration, with the term of the leader that reported it. */
export interface ReportedMembership extends RaftMembership {
  readonly term: number;
}

export interface MemberListOptions {
  readonly nodes: readonly NodeId[];
  /** The membership stored by an earlier run. Without it, all nodes are initial members. */
  readonly membershipRecord?: MembershipRecord | undefined;
  /** Whether a client has this name, or could be assigned it. */
  readonly isClient: (name: string) => boolean;
}

/**
 * Whether a name is reserved in faults for a role, such as `leader`, or for a group, such as
 * `clients`.
 */
export function isRoleOrGroup(name: string): boolean {
  return isRole(name) || ['nodes', 'clients', 'everyone'].includes(name);
}

export class MemberList {
  /** This field and the next two are described in `MembershipRecord`. */
  readonly initialMembers: readonly NodeId[];
  readonly tentative: Set<NodeId>;
  isSettled: boolean;
  readonly #nodes: Set<NodeId>;
  readonly #former: Set<NodeId>;
  readonly #isClient: (name: string) => boolean;
  /** The newest configuration that a leader has reported. */
  #reported: ReportedMembership;
  /** The voters after the last change that is known to be complete. */
  #voters: readonly NodeId[];

  constructor({ nodes, membershipRecord, isClient }: MemberListOptions) {
    this.initialMembers = membershipRecord?.founders ?? nodes;
    this.tentative = new Set(membershipRecord?.tentative);
    this.isSettled = membershipRecord?.isSettled ?? true;
    this.#nodes = new Set(nodes);
    this.#former = new Set(membershipRecord?.former);
    this.#isClient = isClient;
    const configuration = membershipRecord?.configuration ?? { voters: nodes, learners: [] };
    this.#reported = { term: 0, index: 0, configuration };
    this.#voters = configuration.outgoing ?? configuration.voters;
  }

  /** The existing nodes, oldest first. */
  get ids(): NodeId[] {
    return [...this.#nodes];
  }

  /**
   * The reported configuration, with its learners adjusted: a new node is shown as a learner before
   * the leader knows of it, and a deleted node is not.
   */
  get configuration(): Configuration {
    const { configuration } = this.#reported;
    const learners = this.ids.filter((id) => {
      const isNew = this.tentative.has(id) && !isVoter(configuration, id);
      return isNew || configuration.learners.includes(id);
    });
    return { ...configuration, learners };
  }

  get membershipRecord(): MembershipRecord {
    const { initialMembers, configuration, isSettled } = this;
    const names = { nodes: this.ids, tentative: [...this.tentative], former: [...this.#former] };
    return { founders: initialMembers, ...names, configuration, isSettled };
  }

  has(id: NodeId): boolean {
    return this.#nodes.has(id);
  }

  /**
   * Returns the next default name: `n` followed by a number above that of every current node,
   * former node and name in `others`.
   */
  nextName(others: readonly NodeId[] = []): NodeId {
    let last = 0;
    for (const id of [...this.#former, ...this.#nodes, ...others]) {
      last = Math.max(last, Number(/^n(\d{1,9})$/.exec(id)?.[1] ?? 0));
    }
    for (let number = last + 1; ; number += 1) {
      const id = `n${number}`;
      if (!others.includes(id) && this.#nameConflictOf(id) === undefined) return id;
    }
  }

  /** Throws `RAFT_INVALID_OPTION` unless a new node may have this name. */
  checkName(id: NodeId): void {
    const conflict = this.#nameConflictOf(id);
    if (conflict === undefined) return;
    throw optionError(
      'name',
      `Cannot name the new node ${describe(id)}, because ${conflict}. Choose a different name.`,
    );
  }

  /** Adds a node as tentative. */
  add(id: NodeId): void {
    this.#nodes.add(id);
    this.tentative.add(id);
  }

  /**
   * Removes a node. `mayHaveVoted` means that a leader may have counted it as a voter, so its name
   * must never be reused.
   */
  remove(id: NodeId, { mayHaveVoted }: { readonly mayHaveVoted: boolean }): void {
    this.#nodes.delete(id);
    this.tentative.delete(id);
    if (mayHaveVoted) this.#former.add(id);
  }

  /**
   * Records the configuration that a leader reported, and returns true if it has changed. Outdated
   * reports are ignored.
   */
  recordConfiguration({ term, index, configuration }: ReportedMembership): boolean {
    const known = this.#reported;
    if (term < known.term || (term === known.term && index <= known.index)) return false;
    this.#reported = { term, index, configuration };
    for (const id of configuration.voters) if (!this.has(id)) this.#former.add(id);
    return JSON.stringify(configuration) !== JSON.stringify(known.configuration);
  }

  /**
   * Records the committed voters, which are no longer tentative. Returns those that were newly
   * promoted.
   */
  recordPromotions(voters: readonly NodeId[]): NodeId[] {
    const promoted = voters.filter((id) => !this.#voters.includes(id));
    this.#voters = voters;
    for (const id of voters) this.tentative.delete(id);
    return promoted;
  }

  #nameConflictOf(id: NodeId): string | undefined {
    if (this.has(id)) return 'another node has that name';
    if (this.#former.has(id))
      return 'a removed node had that name, and its old votes must not count again';
    if (isRoleOrGroup(id)) return 'that name is reserved for selecting nodes or clients';
    return this.#isClient(id) ? 'a client has that name' : undefined;
  }
}
