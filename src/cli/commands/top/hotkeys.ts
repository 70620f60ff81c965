/**
 * Turns the key presses in `balsa top` into `Order`s, actions such as "crash n2". It also holds the
 * two prompts: for a node's name, and for confirming a fault.
 *
 * A terminal reports a key that is held down as many presses, each of which could repeat the
 * action. A hotkey is therefore ignored if it follows the same key within `repeatMs`, or while its
 * previous order is still running.
 */
import type { Clock } from '../../../base/time/clock.ts';
import { leadersOf } from '../../../lab/recording/headline.ts';
import type { Order } from '../../../lab/recording/live.ts';
import type { Scene } from '../../../lab/recording/scene.ts';
import { Confirmation } from './confirmation.ts';
import { NodePrompt } from './node-prompt.ts';

/** Longer than the delay before a held key begins to repeat, which is 660 ms by default in X11. */
const repeatMs = 700;

export interface HotkeyParts {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Returns the cluster's current state. */
  readonly scene: () => Scene;
  /** Whether an application runs the cluster, so that each fault requires confirmation. */
  readonly isAttached: () => boolean;
  readonly carryOut: (order: Order) => Promise<void>;
}

export class Hotkeys {
  readonly question: NodePrompt = new NodePrompt();
  readonly confirmation: Confirmation = new Confirmation();
  readonly #parts: HotkeyParts;
  /** The hotkeys whose orders are running. */
  readonly #running = new Set<string>();
  /** The most recent key, unless it was part of a node's name. */
  #last: { readonly key: string; readonly atMs: number } | undefined;
  /** The hotkey that opened the current prompt. */
  #hotkey = '';

  constructor(parts: HotkeyParts) {
    this.#parts = parts;
  }

  get isPrompting(): boolean {
    return (this.confirmation.line ?? this.question.line) !== undefined;
  }

  /**
   * Handles a key immediately, and resolves when the order that it caused, if any, has finished.
   */
  async press(key: string): Promise<void> {
    const atMs = this.#parts.clock.nowMs();
    const isRepeat = key === this.#last?.key && atMs - this.#last.atMs < repeatMs;
    // A name may contain the same character twice in a row.
    this.#last = isRepeat || this.question.line === undefined ? { key, atMs } : undefined;
    if (isRepeat) return;
    if (!this.isPrompting) {
      // Healing is harmless to repeat, and may be what a running order is waiting for.
      if (this.#running.has(key) && key !== 'h') return;
      this.#hotkey = key;
    }
    const order = this.#orderFor(key);
    if (order === undefined) return;
    const hotkey = this.#hotkey;
    this.#running.add(hotkey);
    await this.#parts.carryOut(order).finally(() => this.#running.delete(hotkey));
  }

  #orderFor(key: string): Order | undefined {
    const { confirmation, question } = this;
    const scene = this.#parts.scene();
    if (confirmation.line) return confirmation.press(key, orderOf(this.#hotkey, scene), scene);
    if (question.handlesKey(key)) return question.press(key);
    const order = orderOf(key, scene);
    return order && this.#parts.isAttached() ? confirmation.ask(order, scene) : order;
  }
}

/**
 * Maps a hotkey to an order, given the cluster's current state. Returns `undefined` if the key does
 * nothing, as with a key that targets the leader while there is none.
 */
export function orderOf(key: string, { nodes, members, hasClients }: Scene): Order | undefined {
  const [leader] = leadersOf(nodes);
  const node = leader?.id;
  switch (key) {
    case 'k':
      return node === undefined ? undefined : { order: 'crash', node };
    case 'p':
      return node === undefined ? undefined : { order: 'isolate', node };
    case 's':
      return node === undefined ? undefined : { order: 'pause', node };
    case '+':
      return { order: 'add' };
    case 'e':
      return { order: 'add', isLearner: true };
    case 'h':
      return { order: 'heal' };
    case 'l':
      return { order: 'load', isOn: !hasClients };
    case 'c':
      return { order: 'check' };
    default: {
      const named = nodes.get(members.nodes[Number(key) - 1] ?? '');
      if (named === undefined) return undefined;
      return { order: named.state === 'down' ? 'restart' : 'crash', node: named.id };
    }
  }
}
