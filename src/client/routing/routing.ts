/**
 * Chooses the node to which the store client sends a request. `Routing` tracks the presumed leader,
 * which nodes are alive, and which are _suspects_ because they recently failed to respond.
 *
 * Any node accepts any request and forwards it if necessary, so a wrong guess costs only an extra
 * hop. The purpose of this class is to keep the client from being redirected in circles, or from
 * repeatedly waiting for an unreachable node.
 *
 * The cluster's members come from a table in shared memory (`MemberTable`). Nodes are tracked by
 * their ids, because a removed node's slot (its position in the table) and actor id (its mailbox
 * address) are reused. Another thread may remove a node between any two lookups, so an id that is
 * missing from the table is treated as a dead node.
 */

import type { ActorId, Space } from '../../actor/space.ts';
import type { MemberTable } from '../../base/memory/member-table.ts';
import { noActor } from '../../protocol/frames.ts';
import type { NodeId } from '../../raft/index.ts';
import { hasQuorumOfBits } from '../../raft/quorum.ts';

/** A node that did not respond gets no requests for this long. After that, one batch probes it. */
const suspectMs = 1_000;

export class Routing {
  readonly #space: Pick<Space, 'incarnation'>;
  readonly #isLinked: (actor: ActorId) => boolean;
  readonly #members: MemberTable;
  /** For each suspect, the time at which one batch may probe it. */
  readonly #probeAtMs = new Map<NodeId, number>();
  #leader: NodeId | undefined;
  #leaderTerm = 0;
  /**
   * The slot (position in the member table) of the node to use while no leader is known. It stays
   * the same until that node fails.
   */
  #fallbackSlot = 0;
  /**
   * The version of the member table that `checkMembership` last saw. `#known` lists the nodes in
   * that version.
   */
  #version: number;
  #known: readonly NodeId[];
  /** New nodes that have not started yet, or whose link has not arrived. */
  #newcomers: readonly NodeId[] = [];
  /**
   * The slots of the voters as bit masks, cached for one version of the member table. `outgoing` is
   * the old set of voters during joint consensus.
   */
  #votes = { version: 0, voters: 0, outgoing: 0 };

  constructor(
    members: MemberTable,
    space: Pick<Space, 'incarnation'>,
    isLinked: (actor: ActorId) => boolean,
  ) {
    this.#space = space;
    this.#isLinked = isLinked;
    this.#members = members;
    this.#version = members.version;
    this.#known = members.ids;
  }

  get ids(): readonly NodeId[] {
    return this.#members.ids;
  }

  /** The presumed leader, which gets the next request. */
  get leaderId(): NodeId | undefined {
    return this.#leader !== undefined && this.has(this.#leader) ? this.#leader : undefined;
  }

  /** Whether a leader was ever known. */
  get hasHadLeader(): boolean {
    return this.#leaderTerm > 0;
  }

  /**
   * Whether the threads of a majority of the voters are running. They may still be paused or
   * partitioned.
   */
  get hasLivingMajority(): boolean {
    const { voters, outgoing } = this.#presentVotes();
    let living = 0;
    for (const { actor, slot } of this.#members.all) {
      if (this.#space.incarnation(actor) === 0) continue;
      living |= 1 << slot;
      if (hasQuorumOfBits(voters, outgoing, living)) return true;
    }
    return false;
  }

  /**
   * Checks for membership changes. Returns true once after the member table has changed, and once
   * when a new node becomes reachable.
   */
  checkMembership(): boolean {
    const { version } = this.#members;
    const hasChanged = version !== this.#version;
    if (hasChanged) {
      const { ids } = this;
      this.#newcomers = [...this.#newcomers, ...ids.filter((id) => !this.#known.includes(id))];
      this.#version = version;
      this.#known = ids;
      for (const id of this.#probeAtMs.keys()) if (!this.has(id)) this.#probeAtMs.delete(id);
    }
    const { length } = this.#newcomers;
    if (length > 0) {
      this.#newcomers = this.#newcomers.filter((id) => this.has(id) && !this.isAlive(id));
    }
    return hasChanged || this.#newcomers.length < length;
  }

  /** Whether the node is a member. False if it was removed or never existed. */
  has(id: NodeId): boolean {
    return this.#members.withId(id) !== undefined;
  }

  /**
   * Returns the actor id of a node. For a removed node this is `noActor`, to which no link exists.
   */
  actorOf(id: NodeId): ActorId {
    return this.#members.withId(id)?.actor ?? noActor;
  }

  idOf(actor: ActorId): NodeId | undefined {
    return this.#members.withActor(actor)?.id;
  }

  /**
   * Returns the number that identifies the node's current run. It is 0 while the node is down, and
   * after its removal.
   */
  incarnation(id: NodeId): number {
    const member = this.#members.withId(id);
    return member === undefined ? 0 : this.#space.incarnation(member.actor);
  }

  /** Whether the node is running and this client has a link to it. */
  isAlive(id: NodeId): boolean {
    const member = this.#members.withId(id);
    if (member === undefined) return false;
    return this.#space.incarnation(member.actor) !== 0 && this.#isLinked(member.actor);
  }

  /**
   * Picks the node for the next attempt: preferably the leader, then a node that is not a suspect,
   * then any live node. Voters are preferred to learners, because a new node may not have any keys
   * yet.
   */
  pick(nowMs: number): NodeId | undefined {
    const leader = this.#leader;
    if (leader !== undefined && this.isAlive(leader) && this.#mayTry(leader, nowMs)) return leader;
    const { voters, outgoing = [], learners } = this.#members.configuration;
    const votes = (id: NodeId): boolean => voters.includes(id) || outgoing.includes(id);
    // Suspects are probed here too, because the only responsive node may be partitioned from the
    // others.
    const isResponsive = (id: NodeId): boolean => this.#mayTry(id, nowMs);
    return (
      this.#fallbackWhere((id) => votes(id) && isResponsive(id)) ??
      this.#fallbackWhere((id) => learners.includes(id) && isResponsive(id)) ??
      this.#fallbackWhere(votes) ??
      this.#fallbackWhere(() => true)
    );
  }

  /** Records that a node responded, so that it is no longer a suspect. */
  recordContact(id: NodeId): void {
    if (this.#probeAtMs.size > 0) this.#probeAtMs.delete(id);
  }

  /**
   * Marks a node as a suspect, because it did not respond in time or announced that it is stopping.
   */
  suspect(id: NodeId, nowMs: number): void {
    if (!this.has(id)) return;
    this.#probeAtMs.set(id, nowMs + suspectMs);
    this.#skipFallback(id);
  }

  /** Records that a node died, and therefore is not the leader. */
  died(id: NodeId): void {
    if (this.#leader === id) this.#leader = undefined;
    this.#skipFallback(id);
  }

  /**
   * Handles a node's report of the leader in its term, and returns true if there is a new leader. A
   * report that there is no leader is accepted only from the presumed leader itself, because a
   * partitioned node raises its term without knowing who leads.
   */
  handleLeaderHint(from: NodeId, leader: ActorId, term: number): boolean {
    if (term < this.#leaderTerm) return false;
    const [id, known] = [this.idOf(leader), this.leaderId];
    if (id === undefined && known !== undefined && known !== from) return false;
    const isNew = id !== undefined && (id !== known || term > this.#leaderTerm);
    this.#leaderTerm = term;
    this.#leader = id;
    return isNew;
  }

  /**
   * Handles the leader hint in a rejection, which carries no term. The hint is trusted if it comes
   * from the presumed leader, or if no leader is known. Returns true if there is now another node
   * to try.
   */
  handleRejection(from: NodeId, leader: ActorId): boolean {
    this.#skipFallback(from);
    const known = this.leaderId;
    if (known !== undefined && known !== from) return this.isAlive(known);
    this.#leader = this.idOf(leader);
    return this.#leader !== undefined && this.#leader !== from && this.isAlive(this.#leader);
  }

  #presentVotes(): { readonly voters: number; readonly outgoing: number } {
    const members = this.#members;
    const { version } = members;
    if (version === this.#votes.version) return this.#votes;
    const { voters, outgoing = [] } = members.bySlots(members.configuration);
    this.#votes = { version, voters: bitsOf(voters), outgoing: bitsOf(outgoing) };
    return this.#votes;
  }

  /**
   * Whether a node may be sent a request. This works like a half-open circuit breaker: one batch
   * probes whether a suspect responds again, while the others go elsewhere.
   */
  #mayTry(id: NodeId, nowMs: number): boolean {
    const probeAtMs = this.#probeAtMs.get(id);
    if (probeAtMs === undefined) return true;
    if (nowMs < probeAtMs) return false;
    this.#probeAtMs.set(id, nowMs + suspectMs);
    return true;
  }

  /**
   * Returns the first live node that matches, starting at slot `#fallbackSlot`, and remembers its
   * slot.
   */
  #fallbackWhere(isWanted: (id: NodeId) => boolean): NodeId | undefined {
    const count = this.#members.slotCount;
    for (let step = 0; step < count; step += 1) {
      const slot = (this.#fallbackSlot + step) % count;
      const id = this.#members.atSlot(slot)?.id;
      if (id === undefined || !isWanted(id) || !this.isAlive(id)) continue;
      this.#fallbackSlot = slot;
      return id;
    }
    return undefined;
  }

  /** Advances `#fallbackSlot` to the next slot if it points at this node. */
  #skipFallback(id: NodeId): void {
    const members = this.#members;
    if (this.#fallbackSlot === members.slotOf(id))
      this.#fallbackSlot = (this.#fallbackSlot + 1) % members.slotCount;
  }
}

/**
 * Converts slots to a bit mask. A voter that is missing from the member table has slot -1, which
 * maps to the highest bit. No live node has that bit.
 */
function bitsOf(slots: readonly number[]): number {
  return slots.reduce((bits, slot) => bits | (1 << slot), 0);
}
