/**
 * Encodes a `submit` to a user-defined state machine that has an idempotency key (the `once`
 * option), and interprets the response. The call is sent as one atomic group of three commands:
 * `op.atomic`, the application's command, and `op.once`, which records the result under the key. If
 * the key was already used, the nodes skip the command and return the recorded result
 * (`state-machine/commands/machine-command.ts`).
 */
import type { Codec } from '../../api/codec.ts';
import type { WriteResult } from '../../api/store.ts';
import type { IdempotentCall } from '../../api/writes/once.ts';
import type { BatchWriter } from '../../protocol/batch-writer.ts';
import { bufferOf } from '../../protocol/bytes.ts';
import { op } from '../../protocol/command.ts';
import { commandKeyOf } from '../../protocol/once-keys.ts';
import {
  codecNames,
  type RecordedCommand,
  recordIn,
  valueOfRecord,
} from '../../protocol/once-record.ts';
import { outcome } from '../../protocol/outcome.ts';
import type { ResponseReader } from '../../protocol/response.ts';
import type { Value } from '../../protocol/value.ts';
import type { CommandResponse, CommitCallState } from '../batches/batch.ts';
import type { CommitToSend } from '../batches/batcher.ts';
import { DecodedResponse } from '../batches/responses.ts';
import type { ClientCore } from '../core.ts';

/**
 * Builds the commit to pass to `Batcher.addCommit`. The call resolves to the `CommandResponse` of
 * the first command that was submitted with this key.
 */
export function idempotentCommand(
  core: ClientCore,
  machine: string,
  command: Value,
  use: IdempotentCall,
): CommitToSend {
  const { codec, valueBytesMax } = core.engine;
  const key = commandKeyOf(use.once.key, machine);
  const record = codec.encode(valueOfRecord(use.recordOf(0), codec, Infinity));
  const numbers = [use.once.ttlMs, codecNames.indexOf(core.requests.limits.codec)];
  const encode = (writer: BatchWriter): boolean =>
    writer.add(op.atomic, '', undefined, [2]) &&
    writer.add(op.command, machine, command, [valueBytesMax]) &&
    writer.addBytes(op.once, key, record, numbers);
  const sent = new SentCommand(use, codec);
  return {
    code: op.command,
    key: machine,
    encode,
    sent,
    byteLength: 0,
    values: 0,
    needsValues: false,
    isAlone: false,
  };
}

class SentCommand implements CommitCallState {
  readonly commands = 3;
  readonly hasMove = false;
  readonly #use: IdempotentCall;
  readonly #codec: Codec;

  constructor(use: IdempotentCall, codec: Codec) {
    this.#use = use;
    this.#codec = codec;
  }

  successAt(reader: ResponseReader, revision: number): CommandResponse & WriteResult {
    reader.next();
    const { index, outcome: code, bytes } = new DecodedResponse(reader, revision);
    reader.next();
    return { succeeded: true, revision, index, outcome: code, bytes };
  }

  /**
   * Handles a duplicate submission, or a command that made the state machine throw. All other
   * failures are generic errors, which are handled before this is called.
   */
  resultOf(responses: readonly CommandResponse[]): CommandResponse & WriteResult {
    const [whole, command, once] = responses as [CommandResponse, CommandResponse, CommandResponse];
    // `recorded` means that the state machine threw now. Otherwise this is a duplicate, and the
    // response contains the first call's record.
    if (whole.outcome === outcome.recorded) return { ...command, succeeded: false };
    const record = recordIn(this.#codec.decode(once.bytes));
    const [index, code, bytes] = this.#use.resultIn(record) as RecordedCommand;
    const revision = whole.bytes.readDoubleLE();
    return {
      succeeded: code !== outcome.failed,
      revision,
      index,
      outcome: code,
      bytes: bufferOf(bytes),
    };
  }
}
