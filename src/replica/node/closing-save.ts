/**
 * How a node saves its state before it closes. The next incarnation reads a saved state, and has to
 * apply again what is only in the log.
 */
import { nextTurn, sleep, systemClock } from '../../base/time/clock.js';
import type { Replica } from '../replica.js';
import { SavingLimit } from './saving-limit.js';

export interface ClosingNode {
  readonly replica: Replica;
  /** Whether the node has failed, or was killed. */
  hasEnded(): boolean;
  /** Resolves when the disk has caught up. The thread does other work meanwhile. */
  settled(): Promise<void> | undefined;
  wake(): void;
}

export interface ClosingOrder {
  /** The state should have this entry. Default: it has enough. */
  readonly index?: number;
  /** The time for all of it. Default: it must be saved, however long that takes. */
  readonly limitMs?: number | undefined;
}

/** How long a node that applies nothing waits for the entry: if it must, and if it only should. */
const stallMs = { must: 3_000, should: 100 } as const;
const lookEveryMs = 5;

/** Saves the state if that is worth it, and if the time is enough. */
export async function saveAtClose(node: ClosingNode, order: ClosingOrder): Promise<void> {
  const { replica } = node;
  const { index = 0, limitMs = Number.POSITIVE_INFINITY } = order;
  const must = order.limitMs === undefined;
  const limit = new SavingLimit(systemClock.nowMs(), limitMs);
  if (must || replica.closingShare !== undefined) {
    await waitForEntry(node, index, must ? stallMs.must : stallMs.should);
  }
  while (!node.hasEnded()) {
    const share = replica.closingShare;
    if (share === undefined || !limit.allows({ nowMs: systemClock.nowMs(), share })) return;
    replica.prepareClose();
    // The node has its turns in between, so the others do not miss it.
    node.wake();
    await node.settled();
    await nextTurn();
  }
}

async function waitForEntry(node: ClosingNode, index: number, stallMsMax: number): Promise<void> {
  const { replica } = node;
  for (let stalledMs = 0; replica.lastApplied < index && stalledMs < stallMsMax; ) {
    const { lastApplied } = replica;
    await sleep(systemClock, lookEveryMs);
    if (node.hasEnded()) return;
    stalledMs = replica.lastApplied === lastApplied ? stalledMs + lookEveryMs : 0;
  }
}
