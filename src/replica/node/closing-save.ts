/**
 * How a node saves its state before it closes. The next incarnation reads a saved state, and has to
 * apply again what is only in the log.
 */
import { nextTurn, sleep, systemClock } from '../../time/clock.js';
import type { Replica } from '../replica.js';
import { SavingLimit, stoppingMsMax } from './saving-limit.js';

export interface ClosingNode {
  readonly replica: Replica;
  /** Whether the node has failed, or was killed. */
  hasEnded(): boolean;
  /** Resolves when the disk has caught up. The thread does other work meanwhile. */
  settled(): Promise<void> | undefined;
  wake(): void;
}

/** A node that applies nothing for so long has no leader. */
const stallMsMax = 3_000;
const lookEveryMs = 5;

/** For a node that is being stopped, and gets no more turns. */
export async function saveBriefly(node: ClosingNode): Promise<void> {
  const endMs = systemClock.nowMs() + stoppingMsMax;
  while (node.replica.prepareClose() && systemClock.nowMs() < endMs) {
    await node.settled();
    if (node.hasEnded()) return;
  }
}

/** Saves the state if a long log follows the last snapshot, and the time is enough. */
export async function saveLargeState(node: ClosingNode): Promise<void> {
  const limit = new SavingLimit(systemClock.nowMs());
  while (!node.hasEnded()) {
    const share = node.replica.closingShare;
    if (share === undefined || !limit.allows({ nowMs: systemClock.nowMs(), share })) return;
    await savePiece(node);
  }
}

/** Saves the state of a sealed replica once it has applied `index`. */
export async function saveThrough(node: ClosingNode, index: number): Promise<void> {
  const { replica } = node;
  for (let stalledMs = 0; replica.lastApplied < index && stalledMs < stallMsMax; ) {
    const { lastApplied } = replica;
    await sleep(systemClock, lookEveryMs);
    if (node.hasEnded()) return;
    stalledMs = replica.lastApplied === lastApplied ? stalledMs + lookEveryMs : 0;
  }
  while (!node.hasEnded() && (await savePiece(node)));
}

/** The node has its turns in between, so the others do not miss it. True if there is more. */
async function savePiece(node: ClosingNode): Promise<boolean> {
  const hasMore = node.replica.prepareClose();
  node.wake();
  await node.settled();
  await nextTurn();
  return hasMore;
}
