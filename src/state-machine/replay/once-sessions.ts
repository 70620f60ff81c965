/**
 * Recognizes the idempotency keys that 0.5.0 and earlier stored for commands of a custom state
 * machine.
 *
 * Clients store the first result in an idempotency record (`op.once`). Those releases instead
 * opened a named client session, `once/KEY`, and sent the command with serial number 1. Snapshots
 * still contain such sessions. A log written by 0.6.0 or 0.7.0 for an older client can contain both
 * forms of one key, in either order. Each form therefore looks for a first use in the other, so
 * that the command is never applied twice.
 */
import { tryOrUndefined } from '../../base/errors.ts';
import type { BatchReader } from '../../protocol/batch-reader.ts';
import { bufferOf, viewOf } from '../../protocol/bytes.ts';
import { codecs } from '../../protocol/codecs.ts';
import { submitRules } from '../../protocol/custom-machine.ts';
import {
  commandKeyOf,
  machineSuffixBytes,
  onceSessionPrefix,
  onceStart,
  recordKeyOf,
} from '../../protocol/once-keys.ts';
import { type RecordedCommand, recordIn } from '../../protocol/once-record.ts';
import { outcome } from '../../protocol/outcome.ts';
import { ResponseReader } from '../../protocol/response.ts';
import { recordOfSuccess, storedIn } from '../commands/once-command.ts';
import { type CommandResult, commandResult } from '../machine-results.ts';
import type { State } from '../state.ts';

interface FirstUse {
  readonly revision: number;
  /** The first result as an idempotency record. Absent if the session has dropped its response. */
  readonly record?: Uint8Array | undefined;
}

/**
 * For an `op.once` command, returns what a `once/` session applied under the same idempotency key,
 * if anything. Sessions do not record the state machine, so its name is ignored.
 */
export function firstUseInSession(
  { sessions, time }: State,
  once: BatchReader,
): FirstUse | undefined {
  if (!sessions.hasNames) return undefined;
  const { keyStart, keyEnd } = once;
  const key = once.bytes.toString('utf8', keyStart + onceStart.length, keyEnd - machineSuffixBytes);
  const response = sessions.firstResponseOf(onceSessionPrefix + key, time.sessionMs);
  if (response === undefined) return undefined;
  if (response === 'forgotten') return { revision: 0 };
  const reader = new ResponseReader();
  reader.reset({ bytes: bufferOf(response), start: 0, end: response.length });
  reader.next();
  const { outcome: code, index, revision, bytes, valueStart, valueEnd } = reader;
  if (code !== outcome.done && code !== outcome.resultLost && code !== outcome.failed)
    return undefined;
  const result = bytes.subarray(valueStart, valueEnd);
  return { revision, record: recordOfSuccess(once, [index, code, result]) };
}

/**
 * For a command sent in a `once/` session, returns the result in the idempotency record with the
 * same key, if there is one.
 */
export function firstUseInRecord(
  { sessions, contents: { records } }: State,
  command: BatchReader,
): CommandResult | undefined {
  if (command.firstSerial !== 1 || command.format < submitRules) return undefined;
  const name = sessions.nameOf(command.clientId);
  if (!name.startsWith(onceSessionPrefix)) return undefined;
  const key = commandKeyOf(recordKeyOf(name.slice(onceSessionPrefix.length)), command.key());
  const version = records.newest(records.find({ bytes: key, view: viewOf(key) }, 0, key.length));
  if (version === 0) return undefined;
  // The command does not name its codec, so try each. Only one can decode these bytes as a record.
  for (const codec of Object.values(codecs)) {
    const result = tryOrUndefined(() => {
      const stored = codec.decode(storedIn(records, version));
      const [, code, bytes] = recordIn<RecordedCommand>(stored).result;
      return commandResult(code, bufferOf(bytes));
    });
    if (result) return result;
  }
  return commandResult(outcome.respondedLongAgo);
}
