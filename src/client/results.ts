/** What a call that has named a revision comes to. */
import { compacted, notYet } from '../api/refusal.js';
import { outcome } from '../protocol/outcome.js';
import { CommandAnswer } from './batches/answers.js';

/** Refuses the answer to a call that has named a wrong revision. */
export function refuseRevision({ outcome: code, bytes }: CommandAnswer, revision: number): void {
  if (code === outcome.compacted) throw compacted(revision, bytes.readDoubleLE());
  if (code === outcome.future) throw notYet(revision, bytes.readDoubleLE());
}

/** The value of a `get` that has named a revision. */
export async function valueAt(answer: Promise<unknown>, revision: number): Promise<unknown> {
  const value = await answer;
  if (value instanceof CommandAnswer) refuseRevision(value, revision);
  return value;
}
