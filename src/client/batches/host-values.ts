/**
 * Stops the client from sending values that the host of a shared store does not support. The _host_
 * is the process that runs the nodes. During a rolling upgrade, it may run release 0.6.0 or 0.7.0,
 * whose data format (7) lacks some of the value types of the current format (8).
 */
import { RaftError } from '../../base/errors.js';
import type { CodecName } from '../../protocol/codecs.js';
import { op } from '../../protocol/command.js';
import { userRulesFormat } from '../../protocol/encoding/rules.js';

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
