/** Custom state machines, as a program talks to them. */

import { isOnceKey, type OnceKey, type WriteCall } from '../api/call-options.js';
import { codecs } from '../api/codec.js';
import type { CommitCall } from '../api/operation.js';
import type { ReadOptions, SubmitResult, WriteOptions } from '../api/store.js';
import { failureOf } from '../api/write-outcome.js';
import { OnceUse } from '../api/writes/once.js';
import { RaftError } from '../errors.js';
import { invalidOption } from '../options/options.js';
import { op } from '../protocol/command.js';
import { submitRules } from '../protocol/custom-machine.js';
import { onceSessionPrefix } from '../protocol/once-keys.js';
import { outcome } from '../protocol/outcome.js';
import { EncodedValue, type Value } from '../protocol/value.js';
import { machineValue } from './batches/answers.js';
import type { Answer, BatchOptions } from './batches/batch.js';
import type { MachineClient } from './client.js';
import type { ClientCore } from './core.js';
import { machineThrew, resultLost } from './failure.js';
import { keyedCommand } from './writes/keyed-command.js';

/** What a machine needs of its client. The options of a batch throw if that is closed. */
interface Caller {
  readonly check: (options: WriteOptions) => WriteCall;
  readonly writeOptions: (call: CommitCall | undefined) => BatchOptions;
  readonly readOptions: (options: ReadOptions | undefined) => BatchOptions;
}

/** The machine of this name. */
export function machineClient(name: string, core: ClientCore, caller: Caller): MachineClient {
  const { writes, reads, requests, engine } = core;
  const limits = [engine.valueBytesMax];
  const send = (command: Value, call?: CommitCall): Promise<Answer> =>
    writes.add(caller.writeOptions(call), op.command, name, sent(command), limits);
  return {
    submit: async (command, options) => {
      if (options === undefined) return resultOf(await send(command));
      const { once, lock, timeoutMs, signal, node } = caller.check(options);
      if (lock !== undefined) {
        throw invalidOption(
          'lock',
          'is given for a custom machine',
          'its token within the command',
        );
      }
      const call = { timeoutMs, signal, node };
      if (!isOnceKey(once)) return resultOf(await send(command, { ...call, once }));
      if (requests.hostFormat() < submitRules) {
        return resultOf(await send(command, { ...call, once: sessionForOldHost(once) }));
      }
      // The nodes know the default, which 0 stands for.
      const ttlMs = Object(options.once).ttlMs === undefined ? 0 : once.ttlMs;
      const use = new OnceUse({ ...once, ttlMs }, 'submit');
      const commit = keyedCommand(core, name, sent(command), use);
      const answer = writes.addCommit<Answer>(caller.writeOptions(call), commit);
      return resultOf(use.done(await answer.catch((error) => use.failed(error))));
    },
    query: async (question, options) => {
      const own = caller.readOptions(options);
      return machineValue((await reads.add<Answer>(own, op.query, name, sent(question))).bytes);
    },
  };
}

/** See `store/commands/once-sessions.ts`. */
function sessionForOldHost({ name, fingerprint, onRepeat }: OnceKey): CommitCall['once'] {
  if (!fingerprint && !onRepeat) return { session: onceSessionPrefix + name, serial: 1 };
  const option = fingerprint ? 'once.fingerprint' : 'once.onRepeat';
  const expected = 'none while the host has a release before 0.6.0';
  throw invalidOption(option, 'is given for a custom machine', expected);
}

/** `undefined` would be sent as no value at all, and the machine would get `null`. */
function sent(value: Value): Value {
  return value === undefined ? new EncodedValue(codecs.balsa.encode(value)) : value;
}

/** The command is done, even if its result cannot be read here. */
function resultOf({ outcome: code, index, bytes, revision, cause }: Answer): SubmitResult {
  if (code === outcome.failed) throw machineThrew(`${machineValue(bytes)}`, cause);
  if (code === outcome.resultLost) throw resultLost(`${machineValue(bytes)}`, revision);
  try {
    return { index, result: machineValue(bytes) };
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
