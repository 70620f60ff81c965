/**
 * Up to release 0.5.0, the idempotency key of a command is the session `once/KEY` with the serial
 * number 1. Stored data has such sessions, and old clients still open them. So a key counts as used
 * in either form, whichever form its repeat has.
 */
import { orNothing } from '../../base/errors.js';
import { AnswerReader } from '../../protocol/answer.js';
import { bufferOf, viewOf } from '../../protocol/bytes.js';
import { codecs } from '../../protocol/codecs.js';
import type { BatchReader } from '../../protocol/command.js';
import { submitRules } from '../../protocol/custom-machine.js';
import {
  commandKeyOf,
  machineSuffixBytes,
  onceSessionPrefix,
  onceStart,
  recordKeyOf,
} from '../../protocol/once-keys.js';
import { type RecordedCommand, recordIn } from '../../protocol/once-record.js';
import { outcome } from '../../protocol/outcome.js';
import { type CommandResult, commandResult } from '../machine-host.js';
import type { State } from '../state.js';
import { recordOfSuccess, storedIn } from './once-command.js';

interface FirstUse {
  readonly revision: number;
  /** Absent if the session has lost its answer. */
  readonly record?: Uint8Array | undefined;
}

/** For `op.once`: what a session has applied under its key. A session does not know its machine. */
export function firstUseInSession(
  { sessions, time }: State,
  once: BatchReader,
): FirstUse | undefined {
  if (!sessions.hasNames) return undefined;
  const { keyStart, keyEnd } = once;
  const key = once.bytes.toString('utf8', keyStart + onceStart.length, keyEnd - machineSuffixBytes);
  const answer = sessions.firstAnswerOf(onceSessionPrefix + key, time.sessionMs);
  if (answer === undefined) return undefined;
  if (answer === 'forgotten') return { revision: 0 };
  const reader = new AnswerReader();
  reader.reset({ bytes: bufferOf(answer), start: 0, end: answer.length });
  reader.next();
  const { outcome: code, index, revision, bytes, valueStart, valueEnd } = reader;
  if (code !== outcome.done && code !== outcome.resultLost && code !== outcome.failed)
    return undefined;
  const result = bytes.subarray(valueStart, valueEnd);
  return { revision, record: recordOfSuccess(once, [index, code, result]) };
}

/** For a command in such a session: the result in the record of its key. */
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
  // The command does not name the codec. Only one of them finds a record in these bytes.
  for (const codec of Object.values(codecs)) {
    const result = orNothing(() => {
      const stored = codec.decode(storedIn(records, version));
      const [, code, bytes] = recordIn<RecordedCommand>(stored).result;
      return commandResult(code, bufferOf(bytes));
    });
    if (result) return result;
  }
  return commandResult(outcome.answeredLongAgo);
}
