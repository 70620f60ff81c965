/**
 * Stops the client from sending commands that the host of a shared store does not support. The
 * _host_ is the process that runs the nodes, and it may run an earlier release of balsa than the
 * client.
 *
 * The check has to happen in the client. An older host rejects an unknown command only after
 * appending it to the log, and releases 0.3.0 and 0.4.0 would apply that command when they take
 * over and replay the log.
 */
import { RaftError } from '../../base/errors.js';
import { BatchReader, unknownOp } from '../../protocol/batch-reader.js';
import type { CodecName } from '../../protocol/codecs.js';
import { op } from '../../protocol/command.js';
import { userRulesFormat } from '../../protocol/encoding/rules.js';
import { currentRules } from '../../state-machine/settings.js';
import type { Batch } from './batch.js';

/**
 * Returns the error to fail the batch with, or `undefined` if a host with the data format version
 * `hostFormat` supports all of its commands.
 */
export function unsupportedByHost(batch: Batch, hostFormat: number): RaftError | undefined {
  if (hostFormat >= currentRules || batch.options.isRead) return undefined;
  const reader = new BatchReader();
  reader.format = hostFormat;
  reader.reset({ bytes: batch.memory, start: 0, end: batch.byteLength });
  reader.nextBatch();
  while (reader.nextCommand()) if (reader.op === unknownOp) return tooOld();
  return undefined;
}

/**
 * Throws if the host cannot handle a command whose value begins with a tag of data format 8. Such a
 * host would compare the value wrongly in a `cas`, and its nodes would stop at a state machine
 * command that they cannot decode.
 */
export function checkFormat8Value(code: number, codec: CodecName, hostFormat: number): void {
  if (hostFormat >= userRulesFormat) return;
  const isStored = code === op.set || code === op.update || code === op.cas;
  if (!(code === op.command || code === op.query || (isStored && codec === 'balsa'))) return;
  const message =
    'The process that hosts the store runs an older balsa release, which does not support a ' +
    'Buffer or an error with fields in a value. Upgrade that process, or pass a Uint8Array or a ' +
    'plain object instead.';
  throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
}

function tooOld(): RaftError {
  const message =
    'The process that hosts the store runs an older balsa release, which does not support this ' +
    'kind of write. Upgrade that process.';
  return new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
}
