/** Custom state machines, as a program talks to them. */

import { isOnceKey, type WriteCall } from '../api/call-options.js';
import { codecs } from '../api/codec.js';
import type { CommitCall } from '../api/operation.js';
import type { ReadOptions } from '../api/store.js';
import { failureOf } from '../api/write-outcome.js';
import { RaftError } from '../errors.js';
import { invalidOption } from '../options/options.js';
import { op } from '../protocol/command.js';
import { EncodedValue, type Value } from '../protocol/value.js';
import { type CommandAnswer, machineValue } from './batches/answers.js';
import type { BatchOptions } from './batches/batch.js';
import type { Batcher } from './batches/batcher.js';
import type { MachineClient } from './client.js';

/** The machine of this name. `batchOptionsOf` checks the options of a call. */
export function machineClient(
  name: string,
  writes: Batcher,
  reads: Batcher,
  batchOptionsOf: (batcher: Batcher, options: ReadOptions | undefined) => BatchOptions,
): MachineClient {
  return {
    submit: async (command, options) => {
      const own = batchOptionsOf(writes, options);
      const answer = await writes.add<CommandAnswer>(own, op.command, name, sent(command));
      return { index: answer.index, result: resultOf(answer) };
    },
    query: async (question, options) => {
      const answer = await reads.add<CommandAnswer>(
        batchOptionsOf(reads, options),
        op.query,
        name,
        sent(question),
      );
      return machineValue(answer.bytes);
    },
  };
}

/** A command is no part of an atomic write. So its idempotency key is a session of its own. */
export function commandCallOf(call: WriteCall): CommitCall {
  const { once, lock } = call;
  if (lock !== undefined) {
    throw invalidOption('lock', 'is given for a custom machine', 'its token within the command');
  }
  if (isOnceKey(once) && (once.fingerprint ?? once.onRepeat) !== undefined) {
    const name = once.fingerprint ? 'fingerprint' : 'onRepeat';
    throw invalidOption(`once.${name}`, 'is given for a custom machine', 'only a key');
  }
  return { ...call, once: isOnceKey(once) ? { session: `once/${once.name}`, serial: 1 } : once };
}

/** `undefined` would be sent as no value at all, and the machine would get `null`. */
function sent(value: Value): Value {
  return value === undefined ? new EncodedValue(codecs.balsa.encode(value)) : value;
}

/** The command is done, even if its result cannot be read here. */
function resultOf({ bytes, revision }: CommandAnswer): Value {
  try {
    return machineValue(bytes);
  } catch (error) {
    throw failureOf(error, 'unknown', async () => ({ done: true, revision }));
  }
}

export function noMachine(name: string, known: readonly string[]): RaftError {
  const which = name === '' ? 'no stateMachine' : `no state machine '${name}'`;
  const names = known.filter((name) => name !== '').join(', ') || 'none';
  return new RaftError('RAFT_WRONG_MACHINE', `this cluster has ${which}; machines: ${names}`, {
    details: { outcome: 'rejected' },
  });
}
