/**
 * Where to send a request: which node probably leads, which nodes live, and which have not answered
 * lately.
 *
 * Any node accepts any request, so a wrong guess costs a hop and never an answer. This file
 * prevents that a client is sent in circles, or waits again and again for a node that cannot be
 * reached.
 */

import type { ActorId, Space } from '../../actor/space.js';
import type { Member, MemberTable } from '../../member-table.js';
import { noActor } from '../../protocol/frames.js';
import { majorityOf } from '../../raft/quorum.js';

/** A node that did not answer gets no requests for this long. Then one batch tries it again. */
const suspectMs = 1_000;

/** Nodes are named by their slots in the table of members; -1 is nobody. */
export class Routing {
  readonly #space: Pick<Space, 'incarnation'>;
  readonly #isLinked: (actor: ActorId) => boolean;
  readonly #members: MemberTable;
  /** For the slot of each node that has not answered: when one batch may try it again. */
  readonly #probeAtMs: (number | undefined)[] = [];
  #leader = -1;
  #leaderTerm = 0;
  /** The node that is asked while no leader is known: the same one, until it fails. */
  #other = 0;

  constructor(
    members: MemberTable,
    space: Pick<Space, 'incarnation'>,
    isLinked: (actor: ActorId) => boolean,
  ) {
    this.#space = space;
    this.#isLinked = isLinked;
    this.#members = members;
  }

  get ids(): readonly string[] {
    return this.#members.ids;
  }

  get slots(): readonly number[] {
    return this.#members.all.map(({ slot }) => slot);
  }

  /** The probable leader, for the next request. */
  get leaderId(): string | undefined {
    return this.#members.atSlot(this.#leader)?.id;
  }

  /** The slot of the probable leader. */
  get leaderSlot(): number {
    return this.#leader;
  }

  /** Whether a leader was ever known. */
  get hasHadLeader(): boolean {
    return this.#leaderTerm > 0;
  }

  /** Whether the threads of most nodes run. They may be paused or cut off. */
  get hasLivingMajority(): boolean {
    const { all } = this.#members;
    let needed = majorityOf(all.length);
    for (const { actor } of all) {
      if (this.#space.incarnation(actor) !== 0) needed -= 1;
      if (needed === 0) return true;
    }
    return false;
  }

  node(slot: number): Member {
    const member = this.#members.atSlot(slot);
    if (member === undefined) throw new RangeError(`no node has slot ${slot}`);
    return member;
  }

  slotOf(actor: ActorId): number {
    return this.#members.withActor(actor)?.slot ?? -1;
  }

  slotOfId(id: string): number {
    return this.#members.slotOf(id);
  }

  incarnation(slot: number): number {
    return this.#space.incarnation(this.node(slot).actor);
  }

  isAlive(slot: number): boolean {
    const { actor } = this.node(slot);
    return this.#space.incarnation(actor) !== 0 && this.#isLinked(actor);
  }

  /** The node for the next attempt: the leader, else one that answers, else one that lives. */
  pick(nowMs: number): number {
    if (this.#leader >= 0 && this.isAlive(this.#leader) && this.#mayTry(this.#leader, nowMs)) {
      return this.#leader;
    }
    const slot = this.#otherWhere((other) => this.#probeAtMs[other] === undefined);
    return slot >= 0 ? slot : this.#otherWhere(() => true);
  }

  /** The node has answered. */
  heard(slot: number): void {
    if (this.#probeAtMs[slot] !== undefined) this.#probeAtMs[slot] = undefined;
  }

  /** The node did not answer in time, or said that it will not. */
  suspect(slot: number, nowMs: number): void {
    if (this.#members.atSlot(slot) === undefined) return;
    this.#probeAtMs[slot] = nowMs + suspectMs;
    this.#leave(slot);
  }

  /** The node died, and no longer leads. */
  died(slot: number): void {
    if (this.#leader === slot) this.#leader = -1;
    this.#leave(slot);
  }

  /**
   * A node says who leads in its term. Only the leader itself can say that nobody leads: a node
   * that is cut off raises its term and knows nothing. True if there is a new leader.
   */
  hint(from: number, leader: ActorId, term: number): boolean {
    if (term < this.#leaderTerm) return false;
    const slot = leader === noActor ? -1 : this.slotOf(leader);
    if (slot < 0 && this.#leader >= 0 && this.#leader !== from) return false;
    const isNew = slot >= 0 && (slot !== this.#leader || term > this.#leaderTerm);
    this.#leaderTerm = term;
    this.#leader = slot;
    return isNew;
  }

  /**
   * A node that refused says who leads, without a term. The client believes it if it had asked this
   * node as the leader, or if it knows no other leader. True if there is another node to ask now.
   */
  refused(from: number, leader: ActorId): boolean {
    this.#leave(from);
    if (this.#leader >= 0 && this.#leader !== from) return this.isAlive(this.#leader);
    this.#leader = leader === noActor ? -1 : this.slotOf(leader);
    return this.#leader >= 0 && this.#leader !== from && this.isAlive(this.#leader);
  }

  /** Half open: one batch finds out whether a suspect answers again. The others go elsewhere. */
  #mayTry(slot: number, nowMs: number): boolean {
    const probeAtMs = this.#probeAtMs[slot];
    if (probeAtMs === undefined) return true;
    if (nowMs < probeAtMs) return false;
    this.#probeAtMs[slot] = nowMs + suspectMs;
    return true;
  }

  #otherWhere(isWanted: (slot: number) => boolean): number {
    const count = this.#members.slotCount;
    for (let step = 0; step < count; step += 1) {
      const slot = (this.#other + step) % count;
      if (this.#members.atSlot(slot) === undefined || !isWanted(slot) || !this.isAlive(slot))
        continue;
      this.#other = slot;
      return slot;
    }
    return -1;
  }

  #leave(slot: number): void {
    if (this.#other === slot) this.#other = (slot + 1) % this.#members.slotCount;
  }
}
