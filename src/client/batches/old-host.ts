/**
 * Keeps commands from a host that does not know them. Such a host refuses them only after it has
 * logged them, and releases 0.3.0 and 0.4.0 apply them when they take over and replay that log.
 */
import { RaftError } from '../../base/errors.js';
import { BatchReader, unknownOp } from '../../protocol/command.js';
import { presentRules } from '../../state-machine/settings.js';
import type { Batch } from './batch.js';

/** `undefined` if the release of this data format knows all commands of the batch. */
export function refusalByHost(batch: Batch, hostFormat: number): RaftError | undefined {
  if (hostFormat >= presentRules || batch.options.isRead) return undefined;
  const reader = new BatchReader();
  reader.format = hostFormat;
  reader.reset({ bytes: batch.memory, start: 0, end: batch.byteLength });
  reader.nextBatch();
  while (reader.nextCommand()) if (reader.op === unknownOp) return tooOld();
  return undefined;
}

function tooOld(): RaftError {
  const message =
    'the process that runs the store has an earlier release of balsa, which does not know this ' +
    'kind of write; upgrade that process';
  return new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
}
