/**
 * Implements `MachineClient`, the object returned by `client.machine(name)`. Applications use it to
 * submit commands to, and query, a custom state machine that they replicate alongside the key-value
 * store. These calls travel in the same batches as ordinary writes and reads.
 */

import { refuseInTransaction } from '../api/call-context.ts';
import { isOnceKey, type WriteCall } from '../api/call-options.ts';
import { codecs } from '../api/codec.ts';
import type { ReadOptions, SubmitResult, WriteOptions } from '../api/store.ts';
import { rejectSoon } from '../api/store-errors.ts';
import { IdempotentCall } from '../api/writes/once.ts';
import { RaftError } from '../base/errors.ts';
import { describe, nameAdvice, optionError } from '../base/options/options.ts';
import { op } from '../protocol/command.ts';
import { EncodedValue, type Value } from '../protocol/value.ts';
import type { CommitCall } from './batch-options.ts';
import type { BatchOptions, CommandResponse } from './batches/batch.ts';
import { submitResultOf } from './batches/machine-results.ts';
import type { MachineClient } from './client.ts';
import type { ClientCore } from './core.ts';
import { idempotentCommand } from './writes/idempotent-command.ts';
import { identityOfCommand } from './writes/identity.ts';

/**
 * What a `MachineClient` needs from the store client that owns it. `writeOptions` and
 * `readOptions` throw if that client is closed.
 */
interface Caller {
  /** The `client` of the store's `info()`. */
  readonly context: object;
  readonly check: (options: WriteOptions) => WriteCall;
  readonly writeOptions: (call: CommitCall | undefined) => BatchOptions;
  readonly readOptions: (options: ReadOptions | undefined) => BatchOptions;
}

const transactionAdvice = "A state machine has no transactions. Keep the data in the store's keys";

/**
 * Creates the client of one state machine. `submit` and `query` are deliberately not `async`: they
 * return the batcher's own promise, because each additional promise costs about as much as the rest
 * of the call.
 */
export function machineClient(name: string, core: ClientCore, caller: Caller): MachineClient {
  const { writes, reads, engine } = core;
  const { context } = caller;
  const limits = [engine.valueBytesMax];
  const send = (command: Value, call?: CommitCall): Promise<SubmitResult> =>
    writes.add(caller.writeOptions(call), op.command, name, encodable(command), limits);

  function sendWithOptions(command: Value, options: WriteOptions): Promise<SubmitResult> {
    const { once, lock, timeoutMs, signal, node } = caller.check(options);
    if (lock !== undefined) {
      throw optionError(
        'lock',
        "submit() does not support the 'lock' option. Include the lock's fencing token in the " +
          'command instead, and check it in the state machine.',
      );
    }
    if (once === undefined) return send(command, { timeoutMs, signal, node });
    const bytes = codecs.balsa.encode(command, engine.valueBytesMax);
    if (!isOnceKey(once)) {
      const identity = identityOfCommand(name, bytes);
      return send(new EncodedValue(bytes), { timeoutMs, signal, node, once, identity });
    }
    const call = { timeoutMs, signal, node };
    // This is how long the nodes remember the idempotency key (`once`). 0 selects their default.
    const ttlMs = Object(options.once).ttlMs === undefined ? 0 : once.ttlMs;
    const use = new IdempotentCall({ ...once, ttlMs }, { method: 'submit', command: bytes });
    const commit = idempotentCommand(core, name, new EncodedValue(bytes), use);
    const sent = writes.addCommit<CommandResponse>(caller.writeOptions(call), commit);
    return use.after(sent, submitResultOf);
  }

  return {
    submit: (command, options) => {
      try {
        refuseInTransaction(context, 'machine.submit', transactionAdvice);
        return options === undefined ? send(command) : sendWithOptions(command, options);
      } catch (error) {
        return rejectSoon(error);
      }
    },
    query: (question, options) => {
      try {
        refuseInTransaction(context, 'machine.query', transactionAdvice);
        return reads.add(caller.readOptions(options), op.query, name, encodable(question));
      } catch (error) {
        return rejectSoon(error);
      }
    },
  };
}

/**
 * Prepares a command or query for sending. `undefined` is encoded explicitly, because it would
 * otherwise be sent as no value at all and the state machine would receive `null`.
 */
function encodable(value: Value): Value {
  return value === undefined ? new EncodedValue(codecs.balsa.encode(value)) : value;
}

/** Returns the error for a state machine name that the cluster does not have. */
export function noMachine(name: string, known: readonly string[]): RaftError {
  const names = known.filter((name) => name !== '');
  const message = name === '' ? describeNoDefault(names) : describeUnknown(name, names);
  return new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
}

function describeNoDefault(names: readonly string[]): string {
  const advice =
    names.length === 0
      ? 'Set that option to use submit() and query().'
      : `Use machine(name) to select one of its named state machines: ${names.map((name) => describe(name)).join(', ')}.`;
  return `This cluster was created without the 'stateMachine' option. ${advice}`;
}

function describeUnknown(name: unknown, names: readonly string[]): string {
  const advice =
    names.length === 0
      ? "This cluster has no named state machines. Register them with the 'machines' option."
      : nameAdvice(typeof name === 'string' ? name : '', names);
  return `Unknown state machine ${describe(name)}. ${advice}`;
}
