/**
 * Error handling for the store client's calls that specify a revision (a version number of the
 * whole store), such as a read of the past or `compact`. A node reports an unavailable revision as
 * an outcome code in its response, and these functions turn that code into an error.
 */
import { compacted, futureRevision } from '../api/store-errors.ts';
import { outcome } from '../protocol/outcome.ts';
import { DecodedResponse } from './batches/responses.ts';

/** Throws if the response says that `revision` has been compacted away or does not exist yet. */
export function throwIfRevisionUnavailable(
  { outcome: code, bytes }: DecodedResponse,
  revision: number,
): void {
  if (code === outcome.compacted) throw compacted(revision, bytes.readDoubleLE());
  if (code === outcome.future) throw futureRevision(revision, bytes.readDoubleLE());
}

/**
 * Awaits the response to a `get` at `revision` and returns the value. Throws if that revision is
 * unavailable.
 */
export async function valueAt(response: Promise<unknown>, revision: number): Promise<unknown> {
  const value = await response;
  if (value instanceof DecodedResponse) throwIfRevisionUnavailable(value, revision);
  return value;
}
