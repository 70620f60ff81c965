/**
 * Which followers a leader wakes. To wake a thread costs more than a small message, and a majority
 * is enough. So between two ticks a small message wakes only the followers that answer first. The
 * others find it at the next tick.
 */
import type { ActorId } from '../actor/space.js';
import type { EntryHeader, OutboundMessage } from '../raft/index.js';
import type { Exchange } from './channel.js';

/** Bytes of entries. Whoever writes more does not wait for single answers. */
const smallBytes = 2048;

export class Wakes {
  readonly #wake: Exchange['wake'];
  /** Answers that make a majority, together with the leader. */
  readonly #needed: number;
  /** The followers that answer first. */
  #quick: readonly ActorId[] = [];
  readonly #unwoken = new Set<ActorId>();

  /** `nodes`: how many there are. */
  constructor({ wake }: Exchange, nodes: number) {
    this.#wake = wake;
    this.#needed = nodes >> 1;
  }

  /** Whether somebody has a message and sleeps. */
  get areDue(): boolean {
    return this.#unwoken.size > 0;
  }

  answered(actor: ActorId): void {
    if (this.#quick.length === this.#needed || this.#quick.includes(actor)) return;
    this.#quick = [...this.#quick, actor];
  }

  /** Whether a follower may find this message later. */
  mayWait(message: OutboundMessage, actor: ActorId): boolean {
    if (this.#wake === undefined || this.#quick.length < this.#needed) return false;
    if (this.#quick.includes(actor) || !isSmall(message)) return false;
    this.#unwoken.add(actor);
    return true;
  }

  /** A tick has passed. `isLate`: a majority has not answered yet, so others may be quicker. */
  wakeAll(isLate: boolean): void {
    if (isLate) this.#quick = [];
    for (const actor of this.#unwoken) this.#wake?.(actor);
    this.#unwoken.clear();
  }
}

function isSmall(message: OutboundMessage): boolean {
  return message.kind === 'append-entries'
    ? areSmall(message.entries)
    : message.kind === 'heartbeat';
}

export function areSmall(entries: readonly EntryHeader[]): boolean {
  return entries.reduce((sum, { byteLength }) => sum + byteLength, 0) <= smallBytes;
}
