/** What a method resolves to or rejects with, given the answer to its commands. */
import type { Codec } from '../api/codec.js';
import { keyText } from '../api/key-range.js';
import type { CommitResult, StoreOperation } from '../api/operation.js';
import { compacted, leaseEnded, lockNotHeld, notANumber, notYet } from '../api/refusal.js';
import type * as api from '../api/store.js';
import { outcome } from '../protocol/outcome.js';
import { CommandAnswer, entriesOf, entryThere } from './batches/answers.js';

/** A `set` gets a bare answer only if its lease has ended. */
export async function unlessEnded(
  result: Promise<unknown>,
  leaseId: string,
): Promise<api.SetResult> {
  const known = await result;
  if (known instanceof CommandAnswer) throw leaseEnded(leaseId);
  return known as api.SetResult;
}

export function deleteResultOf(answer: CommandAnswer, codec: Codec): api.DeleteResult {
  const { index, revision, bytes } = answer;
  if (answer.outcome === outcome.mismatch) {
    const entry = entryThere(answer, codec);
    const nothing = { succeeded: false, revision, index, deleted: 0, existed: false };
    return entry ? { ...nothing, entry } : nothing;
  }
  const isOne = answer.outcome === outcome.ok && bytes.length === 0;
  const deleted = isOne ? 1 : bytes.length > 0 ? bytes.readDoubleLE() : 0;
  return { succeeded: true, revision, index, deleted, existed: deleted > 0 };
}

/** The first answer is that of the whole write; one for each operation follows. */
export function commitResultOf(
  operations: readonly StoreOperation[],
  [whole, ...answers]: readonly CommandAnswer[],
  codec: Codec,
): CommitResult {
  const { index = 0, revision = 0, outcome: code } = whole ?? {};
  if (code === outcome.ok || code === outcome.done) return { succeeded: true, revision, index };
  if (code === outcome.notNumber || code === outcome.leaseEnded) {
    const culprit = operations[answers.findIndex((answer) => answer.outcome === code)];
    if (culprit?.kind === 'lock') throw lockNotHeld(culprit.lock.name);
    if (culprit?.kind === 'set') throw leaseEnded(culprit.leaseId ?? '');
    if (culprit?.kind === 'increment') throw notANumber(keyText(culprit.key));
  }
  const entries = operations.flatMap(({ kind }, at) =>
    kind === 'check' ? [entriesOf(answers[at]?.bytes ?? Buffer.alloc(0), codec)[0]] : [],
  );
  return { succeeded: false, revision, index, entries };
}

/** How many keys an atomic write has deleted. It needs the answers of all its operations. */
export function deletedBy(
  operations: readonly StoreOperation[],
  answers: readonly CommandAnswer[],
): number {
  return operations.reduce((sum, { kind }, at) => {
    const bytes = answers[at + 1]?.bytes;
    return sum + (kind === 'delete' && bytes?.length ? bytes.readDoubleLE() : 0);
  }, 0);
}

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
