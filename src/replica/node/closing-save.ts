/**
 * Saves a final snapshot before a node shuts down. This speeds up the next start, which loads the
 * snapshot and only has to replay the log entries after it.
 *
 * The snapshot is written one piece at a time while the node keeps running. If there is a time
 * limit, the snapshot is abandoned as soon as it is not expected to finish in time.
 */
import { nextTurn, sleep, systemClock } from '../../base/time/clock.ts';
import type { Replica } from '../replica.ts';
import { SavingLimit } from './saving-limit.ts';

export interface ClosingNode {
  readonly replica: Replica;
  /** Whether the node has failed or was killed. */
  hasEnded(): boolean;
  /** Resolves when the queued disk operations have finished, without blocking the thread. */
  settled(): Promise<void> | undefined;
  wake(): void;
}

/** The options for the final snapshot. */
export interface ClosingSaveOptions {
  /**
   * The log index that the node should apply before it saves. Default: it does not wait for any
   * entry.
   */
  readonly index?: number;
  /**
   * The time limit for waiting and saving. Default: the snapshot is mandatory, however long it
   * takes.
   */
  readonly limitMs?: number | undefined;
}

/**
 * How long a node waits for `index` without applying anything, if the snapshot is mandatory or
 * optional.
 */
const stallMs = { must: 3_000, should: 100 } as const;
const pollIntervalMs = 5;

/** Saves a snapshot if the checkpoint policy considers it worthwhile and there is enough time. */
export async function saveAtClose(node: ClosingNode, options: ClosingSaveOptions): Promise<void> {
  const { replica } = node;
  const { index = 0, limitMs = Number.POSITIVE_INFINITY } = options;
  const isMandatory = options.limitMs === undefined;
  const limit = new SavingLimit(systemClock.nowMs(), limitMs);
  if (isMandatory || replica.closingProgress !== undefined) {
    await waitForEntry(node, index, isMandatory ? stallMs.must : stallMs.should);
  }
  while (!node.hasEnded()) {
    const share = replica.closingProgress;
    if (share === undefined || !limit.allows({ nowMs: systemClock.nowMs(), share })) return;
    replica.prepareClose();
    // Let the node's loop run between pieces, so that it stays responsive to the other nodes.
    node.wake();
    await node.settled();
    await nextTurn();
  }
}

async function waitForEntry(node: ClosingNode, index: number, stallMsMax: number): Promise<void> {
  const { replica } = node;
  for (let stalledMs = 0; replica.lastApplied < index && stalledMs < stallMsMax;) {
    const { lastApplied } = replica;
    await sleep(systemClock, pollIntervalMs);
    if (node.hasEnded()) return;
    stalledMs = replica.lastApplied === lastApplied ? stalledMs + pollIntervalMs : 0;
  }
}
