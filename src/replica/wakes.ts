/**
 * Decides which follower threads the leader wakes when it sends them a message.
 *
 * Waking a thread costs more than writing a small message to its mailbox, and a commit needs only a
 * majority. A small message therefore wakes only the fastest followers that complete a majority.
 * The others get the same message, but are not woken until the next tick.
 *
 * After an idle period, the others are woken as soon as everything is committed. A single write
 * then does not compete with them for the CPU, and leaves no work for later. While a network fault
 * is injected, all followers are woken, because the first response may be an old one from a distant
 * node.
 */

import type { ActorId } from '../actor/space.ts';
import type { Member, MemberTable } from '../base/memory/member-table.ts';
import type { OutboundMessage, Raft } from '../raft/index.ts';
import { hasQuorum } from '../raft/quorum.ts';
import type { Exchange } from './channel.ts';

/**
 * The most entry bytes in a message that counts as small. Above this, copying costs more than
 * waking.
 */
const smallBytes = 2 ** 16;

interface WakeParts {
  readonly exchange: Pick<Exchange, 'wake' | 'hasFaults'>;
  readonly raft: Pick<Raft, 'configuration' | 'commitIndex' | 'lastLogIndex'>;
  readonly members: MemberTable;
  readonly self: Member;
}

export class Wakes {
  readonly #wake: Exchange['wake'];
  readonly #parts: WakeParts;
  /** The followers that responded first. They are always woken. */
  #fastest: readonly ActorId[] = [];
  /** Whether the followers in `#fastest` and the leader together form a majority. */
  #hasQuorum = false;
  /** When the remaining followers will be woken. */
  #due: 'next-tick' | 'commit' | 'this-turn' = 'next-tick';
  readonly #unwoken = new Set<ActorId>();

  constructor(parts: WakeParts) {
    this.#wake = parts.exchange.wake;
    this.#parts = parts;
  }

  /** Whether any follower has been sent a message without being woken. */
  get hasPendingWakes(): boolean {
    return this.#unwoken.size > 0;
  }

  /** Records a follower's response. Responders count as fast until they complete a majority. */
  recordResponse(actor: ActorId): void {
    if (this.#hasQuorum || this.#fastest.includes(actor)) return;
    this.#setFastest([...this.#fastest, actor]);
  }

  /**
   * Whether this message can be sent without waking the follower. If so, a later wake-up is
   * scheduled.
   */
  deferWake(message: OutboundMessage, actor: ActorId): boolean {
    if (this.#wake === undefined || !this.#hasQuorum) return false;
    if (this.#fastest.includes(actor) || !isSmall(message)) return false;
    if (this.#parts.exchange.hasFaults?.()) return false;
    this.#unwoken.add(actor);
    return true;
  }

  /**
   * Resets the set of fast followers. Called when the membership, and so the majority, has changed.
   */
  resetFastest(): void {
    this.#setFastest([]);
  }

  /**
   * Called at each tick. If entries are still uncommitted, other followers may be faster, so the
   * set of fast followers is reset.
   */
  beginTick(): void {
    this.#due = this.hasPendingWakes ? 'this-turn' : 'commit';
    if (this.#isCommitting) this.#setFastest([]);
  }

  /**
   * Wakes the remaining followers if that is due. Called after a loop iteration has sent its
   * messages.
   */
  endTurn(): void {
    if (this.#due === 'next-tick' || (this.#due === 'commit' && this.#isCommitting)) return;
    this.#due = 'next-tick';
    if (this.#unwoken.size === 0) return;
    for (const actor of this.#unwoken) this.#wake?.(actor);
    this.#unwoken.clear();
  }

  get #isCommitting(): boolean {
    const { raft } = this.#parts;
    return raft.commitIndex < raft.lastLogIndex;
  }

  #setFastest(fastest: readonly ActorId[]): void {
    const { raft, members, self } = this.#parts;
    const ids = [self.id, ...fastest.map((actor) => members.withActor(actor)?.id)];
    this.#fastest = fastest;
    this.#hasQuorum = hasQuorum(raft.configuration, (id) => ids.includes(id));
  }
}

function isSmall(message: OutboundMessage): boolean {
  if (message.kind !== 'append-entries') return message.kind === 'heartbeat';
  return message.entries.reduce((sum, { byteLength }) => sum + byteLength, 0) <= smallBytes;
}
