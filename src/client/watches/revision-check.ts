/**
 * Finds out whether watches wait for revisions that the store has not reached. They would drop all
 * changes up to those in silence. No node can tell by itself, because it may only lag.
 */
import { op } from '../../protocol/command.js';
import type { CommandAnswer, WholeRead } from '../batches/answers.js';
import type { Batcher } from '../batches/batcher.js';
import type { Requests } from '../batches/requests.js';

export interface CheckParts {
  readonly writes: Batcher;
  readonly reads: Batcher;
  readonly requests: Pick<Requests, 'clock'>;
}

export interface RevisionRequest {
  readonly isWanted: () => boolean;
  /** Gets a revision that no change before the question exceeds. */
  readonly onAnswer: (present: number) => void;
}

const againMs = 250;

/**
 * Asks for the present revision, until there is an answer or nobody wants it.
 *
 * It first sends a write that changes nothing. That keeps its place before the next writes of this
 * client, whereas a read could count them. But a full disk refuses it, so reads follow.
 */
export function askForRevision(parts: CheckParts, question: RevisionRequest): void {
  const { writes, reads, requests } = parts;
  const { clock } = requests;
  const ask = async (send: () => Promise<CommandAnswer | WholeRead>): Promise<void> => {
    try {
      question.onAnswer((await send()).revision);
    } catch {
      if (question.isWanted()) clock.setTimer(againMs, read, { keepsAlive: false });
    }
  };
  const read = (): void => {
    if (question.isWanted())
      void ask(() => reads.addWhole<WholeRead>(reads.ownOptions, () => true));
  };
  void ask(() => writes.add<CommandAnswer>(writes.ownOptions, op.check, ''));
}
