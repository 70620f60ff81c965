/**
 * Which followers a leader wakes. To wake a thread costs more than a small message, and a majority
 * is enough. So a small message wakes only the followers that answer first, and the others find it
 * at the next tick. After a pause they are woken as soon as all is committed: a lone write does not
 * compete with them for the CPU, and leaves nothing for later. On a network with faults all are
 * woken, because the first answer may be an old one from far away.
 */

import type { ActorId } from '../actor/space.js';
import type { Member, MemberTable } from '../base/memory/member-table.js';
import type { OutboundMessage, Raft } from '../raft/index.js';
import { hasQuorum } from '../raft/quorum.js';
import type { Exchange } from './channel.js';

/** Bytes of entries. With more, the copy and not the wake-up is what costs. */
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
  /** The followers that answer first. */
  #quick: readonly ActorId[] = [];
  /** Whether they make a majority, together with the leader. */
  #areEnough = false;
  /** When the others are woken. */
  #due: 'next-tick' | 'commit' | 'this-turn' = 'next-tick';
  readonly #unwoken = new Set<ActorId>();

  constructor(parts: WakeParts) {
    this.#wake = parts.exchange.wake;
    this.#parts = parts;
  }

  /** Whether somebody has a message and sleeps. */
  get areDue(): boolean {
    return this.#unwoken.size > 0;
  }

  answered(actor: ActorId): void {
    if (this.#areEnough || this.#quick.includes(actor)) return;
    this.#setQuick([...this.#quick, actor]);
  }

  /** Whether a follower may find this message later. */
  mayWait(message: OutboundMessage, actor: ActorId): boolean {
    if (this.#wake === undefined || !this.#areEnough) return false;
    if (this.#quick.includes(actor) || !isSmall(message)) return false;
    if (this.#parts.exchange.hasFaults?.()) return false;
    this.#unwoken.add(actor);
    return true;
  }

  /** The members have changed, so other followers may make a majority. */
  forgetQuick(): void {
    this.#setQuick([]);
  }

  /** A tick has passed. If a majority has not answered yet, others may be quicker. */
  beginTick(): void {
    this.#due = this.areDue ? 'this-turn' : 'commit';
    if (this.#isCommitting) this.#setQuick([]);
  }

  /** The messages of a turn are sent. */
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

  #setQuick(quick: readonly ActorId[]): void {
    const { raft, members, self } = this.#parts;
    const ids = [self.id, ...quick.map((actor) => members.withActor(actor)?.id)];
    this.#quick = quick;
    this.#areEnough = hasQuorum(raft.configuration, (id) => ids.includes(id));
  }
}

function isSmall(message: OutboundMessage): boolean {
  if (message.kind !== 'append-entries') return message.kind === 'heartbeat';
  return message.entries.reduce((sum, { byteLength }) => sum + byteLength, 0) <= smallBytes;
}
