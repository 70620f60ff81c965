/**
 * Queries the cluster's current revision, so that the client can detect watches that are waiting
 * for a revision that the store has not reached. Such a watch would silently skip every change up
 * to that revision. The node that serves the watch cannot detect this, because the node itself
 * might just be lagging.
 */
import { op } from '../../protocol/command.ts';
import type { Batcher } from '../batches/batcher.ts';
import type { Requests } from '../batches/requests.ts';
import type { DecodedResponse, WholeRead } from '../batches/responses.ts';

export interface CheckParts {
  readonly writes: Batcher;
  readonly reads: Batcher;
  readonly requests: Pick<Requests, 'clock'>;
}

export interface RevisionRequest {
  readonly isWanted: () => boolean;
  /** Called with a revision that is at least that of every change made before the query. */
  readonly onResponse: (present: number) => void;
}

const retryMs = 250;

/**
 * Requests the current revision, and retries until it gets a response or `isWanted` returns false.
 *
 * The first attempt is a write that changes nothing, because a write stays ordered before this
 * client's later writes, whereas a read might already include them. A node with a full disk rejects
 * writes, so the retries are reads.
 */
export function requestRevision(parts: CheckParts, request: RevisionRequest): void {
  const { writes, reads, requests } = parts;
  const { clock } = requests;
  const attempt = async (send: () => Promise<DecodedResponse | WholeRead>): Promise<void> => {
    try {
      request.onResponse((await send()).revision);
    } catch {
      if (request.isWanted()) clock.setTimer(retryMs, read, { keepsAlive: false });
    }
  };
  const read = (): void => {
    if (request.isWanted())
      void attempt(() => reads.addWhole<WholeRead>(reads.internalOptions, () => true));
  };
  void attempt(() => writes.add<DecodedResponse>(writes.internalOptions, op.check, ''));
}
