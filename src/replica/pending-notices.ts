/**
 * Tells clients that the leader is still replicating their writes.
 *
 * A client resends a write that gets no response, and every copy is appended to the log. On a
 * saturated link or a slow disk, these copies would crowd out new writes. A `write-pending` notice
 * restarts the client's resend timer, but not the timeout of its call. Notices may be lost.
 */
import { clientFrame } from '../protocol/frames.ts';
import type { Proposals } from './proposals.ts';
import type { ReplicaOptions } from './replica-options.ts';
import type { Responses } from './responses.ts';

/** Just below the default heartbeat interval, which is the longest time between two ticks. */
const intervalMs = 40;

interface NoticeParts extends Pick<ReplicaOptions, 'raft'> {
  readonly proposals: Proposals;
  readonly responses: Responses;
}

export class PendingNotices {
  readonly #parts: NoticeParts;
  #dueMs = Number.NEGATIVE_INFINITY;
  /**
   * The last log index at the previous round of notices. Newer entries have not waited long enough.
   */
  #lastIndex = 0;

  constructor(parts: NoticeParts) {
    this.#parts = parts;
  }

  /** Sends a round of notices if one is due. */
  tick(nowMs: number): void {
    if (nowMs < this.#dueMs) return;
    const { raft, proposals, responses } = this.#parts;
    // The clients of a leader that has lost its quorum should try another node.
    const origins = raft.hasActiveQuorum ? proposals.waitingThrough(this.#lastIndex) : [];
    for (const origin of origins) responses.notify(origin, clientFrame.writePending);
    this.#dueMs = nowMs + intervalMs;
    this.#lastIndex = raft.lastLogIndex;
  }
}
