/**
 * Which followers a leader wakes. To wake a thread costs more than a small message, and a majority
 * is enough. So between two ticks a small message wakes only the followers that answer first. The
 * others find it at the next tick. A turn with a tick wakes all, so a lone write leaves nothing for
 * later. On a network with faults all are woken: the first answer may be an old one from far away.
 */

import type { ActorId } from '../actor/space.js';
import type { Member, MemberTable } from '../memory/member-table.js';
import type { OutboundMessage, Raft } from '../raft/index.js';
import { hasQuorum } from '../raft/quorum.js';
import type { Exchange } from './channel.js';

/** Bytes of entries. With more, the copy and not the wake-up is what costs. */
const smallBytes = 2 ** 16;

interface WakeParts {
  readonly exchange: Pick<Exchange, 'wake' | 'hasFaults'>;
  readonly raft: Pick<Raft, 'configuration'>;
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
  #isTick = false;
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
    if (this.#isTick || this.#wake === undefined || !this.#areEnough) return false;
    if (this.#quick.includes(actor) || !isSmall(message)) return false;
    if (this.#parts.exchange.hasFaults?.()) return false;
    this.#unwoken.add(actor);
    return true;
  }

  /** The members have changed, so other followers may make a majority. */
  forgetQuick(): void {
    this.#setQuick([]);
  }

  /** A tick has passed. `isLate`: a majority has not answered yet, so others may be quicker. */
  beginTick(isLate: boolean): void {
    this.#isTick = true;
    if (isLate) this.#setQuick([]);
  }

  /** The messages of that turn are sent. */
  endTick(): void {
    this.#isTick = false;
    if (this.#unwoken.size === 0) return;
    for (const actor of this.#unwoken) this.#wake?.(actor);
    this.#unwoken.clear();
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
