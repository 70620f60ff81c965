/**
 * Encodes and sends the embedded store client's _commits_. A commit is any write of keys other than
 * a `set` without options. It consists of _guards_ (conditions, such as "this key has that
 * revision") and _operations_ (set, delete, increment and so on). Each becomes one command, in a
 * batch shared with other calls, and the state machine applies either all of them or none
 * (`state-machine/commands/commit.ts`). The commands are laid out in this order:
 *
 *     op.atomic | lock guards | other guards | operations | op.once or op.move
 *
 * A commit with a single operation is sent as just that command, with its guard among its
 * arguments.
 */

import { hasExpiry, type Reserve, type WriteCall } from '../../api/call-options.ts';
import { codecs } from '../../api/codec.ts';
import { isOneKey } from '../../api/key-range.ts';
import type { StoreOperation } from '../../api/operation.ts';
import { type CalledWrite, fencesOf } from '../../api/writes/called-write.ts';
import type { IdempotentCall } from '../../api/writes/once.ts';
import {
  isDeletion,
  type Outcome,
  recordsFailure,
  type WriteMethod,
} from '../../api/writes/write.ts';
import type { BatchWriter } from '../../protocol/batch-writer.ts';
import { anyRevision, batchHeaderBytes, existingRevision, op } from '../../protocol/command.ts';
import { codecNames, onceFlags } from '../../protocol/once-record.ts';
import { moveBytesMax } from '../../protocol/prefix.ts';
import { visiblePartsOf } from '../../protocol/reserved-keys.ts';
import { EncodedValue } from '../../protocol/value.ts';
import type { CommitCall } from '../batch-options.ts';
import type { BatchOptions } from '../batches/batch.ts';
import { isBeforeFormat9 } from '../batches/host-values.ts';
import type { CommandEncoder } from '../command-encoder.ts';
import type { ClientCore } from '../core.ts';
import { identityOfWrite } from './identity.ts';
import { SentCommit } from './sent-commit.ts';

/** The maximum size of a command, excluding its key, its value and its expected value. */
const commandBytesMax = 48;

export interface SendingClient {
  /** Returns the batch options for a call. Throws if the client is closed. */
  readonly optionsOf: (call: CommitCall) => BatchOptions;
  /** Reads the current log index and store revision, which are the result of an empty commit. */
  readonly now: (call: CommitCall) => Promise<{ index: number; revision: number }>;
}

export class CommitSender {
  readonly #core: ClientCore;
  readonly #encoder: CommandEncoder;
  readonly #client: SendingClient;

  constructor(core: ClientCore, encoder: CommandEncoder, client: SendingClient) {
    this.#core = core;
    this.#encoder = encoder;
    this.#client = client;
  }

  /**
   * Sends a write, as a single command if possible. `write.use` is set if it has an idempotency
   * key.
   */
  send(given: CalledWrite): Promise<Outcome> {
    const write = given.method === 'delete' ? inVisibleParts(given) : given;
    const { call, use } = write;
    const own = use ? withoutOnce(call) : this.#withIdentity(given);
    const code = codeOfOne(write);
    const presences = isBeforeFormat9(this.#core.requests) ? presencesOf(write) : undefined;
    const isBare = call.lock === undefined && !presences?.length;
    if (code !== undefined && isBare) return this.#sendOne(code, write, own);
    const form = call.once && { mayBeSingle: codeOfOne(given) !== undefined };
    if (isBare) return this.#sendAll(write, own, form);
    const operations = [...fencesOf(call), ...(presences ?? []), ...write.operations];
    return this.#sendAll({ ...write, operations }, own, form);
  }

  /** Adds the write's identity to its call, if the caller chose its serial number. */
  #withIdentity({ method, operations, call }: CalledWrite): CommitCall {
    if (call.once === undefined) return call as CommitCall;
    const identity = identityOfWrite({ method, operations, codec: this.#core.engine.codec });
    return { ...(call as CommitCall), identity };
  }

  /**
   * Sends a commit in the general, multi-command form, with exactly the given guards and
   * operations.
   */
  #sendAll(
    write: Omit<CalledWrite, 'call'>,
    call: CommitCall,
    form?: Pick<SentCommit, 'mayBeSingle'>,
  ): Promise<Outcome> {
    const { method, operations, use } = write;
    if (operations.length === 0 && !use) {
      return this.#client
        .now(call)
        .then(({ revision, index }) => ({ succeeded: true, revision, index }));
    }
    const { writes, engine } = this.#core;
    const options = this.#client.optionsOf(call);
    const record = use?.storedSuccess(engine.codec, engine.valueBytesMax);
    const parts = operations.length + (use ? 1 : 0);
    let byteLength = batchHeaderBytes + 2 * commandBytesMax + (call.identity?.length ?? 0);
    byteLength += (use?.once.key.length ?? 0) + (record?.length ?? 0);
    let values = 0;
    for (const one of operations) {
      byteLength += commandBytesMax + bytesOf(one);
      if (one.kind === 'check' || one.kind === 'value' || one.kind === 'expire') values += 1;
      if (one.kind === 'move') values += Math.ceil(moveBytesMax / engine.valueBytesMax);
    }
    const { reserveBytes } = call;
    const isAlone = byteLength > engine.writeBytesMax;
    // A commit that is alone in its batch needs no command count, and the largest commits have no
    // space for one.
    const count = isAlone ? undefined : [parts];
    const numbers = reserveBytes === undefined ? count : [parts, reserveBytes];
    // A range delete encodes the key twice and counts the keys that it deletes. An `atomic` write
    // of a single key needs neither.
    const add = (writer: BatchWriter, one: StoreOperation): boolean =>
      one.kind === 'delete' && method === 'atomic' && isOneKey(one.span)
        ? writer.add(op.delete, one.span.start)
        : this.#add(writer, one, byteLength);
    const encode = (writer: BatchWriter): boolean =>
      writer.add(op.atomic, '', undefined, numbers) &&
      operations.every((one) => add(writer, one)) &&
      (!use || this.#addOnce(writer, use, method, record as Uint8Array));
    const sent = new SentCommit(write, 1 + parts, engine);
    if (form) sent.mayBeSingle = form.mayBeSingle;
    return writes.addCommit(options, {
      code: op.atomic,
      encode,
      sent,
      byteLength,
      values,
      needsValues: !write.isOfTransaction,
      isAlone,
    });
  }

  /** Sends a commit as the single command `code`. It has one operation, after at most one guard. */
  #sendOne(code: number, write: CalledWrite, call: CommitCall): Promise<Outcome> {
    const { writes, engine } = this.#core;
    const [first, second] = write.operations as [StoreOperation, StoreOperation?];
    const operation = second ?? first;
    const encode = (writer: BatchWriter): boolean => {
      if (first.kind === 'value') return this.#addSwap(writer, first, operation);
      const revision = first.kind === 'check' ? first.revision : undefined;
      if (operation.kind !== 'delete' || code !== op.delete) {
        return this.#add(writer, operation, 0, revision);
      }
      const numbers = revision === undefined ? undefined : [revision];
      return writer.add(op.delete, operation.span.start, undefined, numbers);
    };
    const key = operation.kind === 'delete' ? operation.span.start : (operation as Keyed).key;
    return writes.addCommit(this.#client.optionsOf(call), {
      code,
      key: code === op.cas || code === op.deleteSpan ? '' : key,
      encode,
      sent: new SentCommit(write, 1, engine),
      byteLength: 0,
      values: code === op.expire ? 1 : 0,
      needsValues: true,
      isAlone: false,
    });
  }

  /**
   * Encodes one guard or operation, and returns false if it does not fit. `byteLength` is an upper
   * limit on the size of the whole commit. `ifRevision` applies only to a `set`.
   */
  #add(writer: BatchWriter, one: StoreOperation, byteLength: number, ifRevision?: number): boolean {
    switch (one.kind) {
      case 'check':
        return writer.add(op.check, one.key, undefined, [one.revision]);
      case 'value': {
        const isOfBalsa = this.#core.engine.codec === codecs.balsa;
        return writer.checkValue(
          one.key,
          one.expected && { bytes: one.expected, isOfBalsa },
          byteLength,
        );
      }
      case 'present':
        return writer.add(op.checkPresent, one.key);
      case 'range':
        return writer.addSpan(op.checkSpan, one.span, [one.revision, one.count]);
      case 'lock':
        return writer.add(op.checkLock, one.lock.name, undefined, [one.lock.token]);
      case 'set':
        return one.keepTtl
          ? writer.addBytes(op.update, one.key, one.value, this.#updateArguments(ifRevision))
          : writer.addBytes(op.set, one.key, one.value, this.#setArguments(one, ifRevision));
      case 'delete':
        return writer.addSpan(op.deleteSpan, one.span);
      case 'increment':
        return writer.add(
          op.increment,
          one.key,
          this.#encoder.number(one.by),
          ttlArguments(one.ttlMs),
        );
      case 'move':
        return writer.addBytes(op.move, one.from, one.to, [one.limit, writer.keyBytesMax]);
      case 'expire':
        return writer.add(op.expire, one.key, undefined, ttlArguments(one.ttlMs));
    }
  }

  /**
   * Returns the arguments of a `set` command, or `undefined` if all are defaults, so that more
   * commands fit into a log entry.
   */
  #setArguments({ leaseId, ttlMs }: OperationOf<'set'>, ifRevision?: number): number[] | undefined {
    if (ifRevision === undefined && leaseId === undefined && ttlMs === undefined) return undefined;
    const lease = leaseId === undefined ? 0 : Number.parseInt(leaseId, 16);
    return [ifRevision ?? anyRevision, lease, ttlMs ?? 0];
  }

  #updateArguments(ifRevision?: number): number[] {
    return [ifRevision ?? (isBeforeFormat9(this.#core.requests) ? anyRevision : existingRevision)];
  }

  #addSwap(
    writer: BatchWriter,
    { key, expected }: OperationOf<'value'>,
    write: StoreOperation,
  ): boolean {
    return writer.cas(key, {
      expected: expected && new EncodedValue(expected),
      value: write.kind === 'set' ? new EncodedValue(write.value) : undefined,
      isOfBalsa: this.#core.engine.codec === codecs.balsa,
    });
  }

  /** Encodes the `op.once` command, which stores the commit's result under its idempotency key. */
  #addOnce(
    writer: BatchWriter,
    { once }: IdempotentCall,
    method: WriteMethod,
    record: Uint8Array,
  ): boolean {
    const { codec, valueBytesMax } = this.#core.requests.limits;
    const notes =
      (method === 'increment' ? onceFlags.total : 0) |
      (isDeletion(method) ? onceFlags.deleted : 0) |
      (recordsFailure(method) ? onceFlags.failure : 0);
    const numbers = [once.ttlMs, codecNames.indexOf(codec), valueBytesMax, notes];
    return writer.addBytes(op.once, once.key, record, numbers);
  }
}

type OperationOf<Kind> = Extract<StoreOperation, { readonly kind: Kind }>;
type Keyed = Extract<StoreOperation, { readonly key: Uint8Array }>;

/** Returns the guards with which an earlier host checks that the keys of `keepTtl` exist. */
function presencesOf({ operations }: CalledWrite): StoreOperation[] {
  return operations.flatMap((one) =>
    one.kind === 'set' && one.keepTtl ? { kind: 'present', key: one.key } : [],
  );
}

/** Replaces the range of a `delete` with its visible parts, which are deleted in one commit. */
function inVisibleParts(write: CalledWrite): CalledWrite {
  const [only] = write.operations;
  if (only?.kind !== 'delete') return write;
  const parts = visiblePartsOf(only.span);
  if (parts[0] === only.span) return write;
  return { ...write, operations: parts.map((span) => ({ kind: 'delete', span })) };
}

/**
 * Returns the call's options without `once`. An idempotency key is sent as a command, whereas
 * `once` in these options would select a named session, whose serial numbers the caller chooses.
 */
function withoutOnce({ timeoutMs, signal, node, reserveBytes }: WriteCall & Reserve): CommitCall {
  return { timeoutMs, signal, node, reserveBytes };
}

/**
 * Returns the `op` code if the write, without its locks, can be sent as a single command. A retry
 * in a named session must understand the response to the original call, so this mapping must not
 * change for writes that earlier releases support.
 */
function codeOfOne({ method, operations, use }: CalledWrite): number | undefined {
  const last = operations.at(-1);
  if (use || last === undefined) return undefined;
  switch (method) {
    case 'set':
      if (operations[0]?.kind === 'present') return undefined;
      return last.kind === 'set' && last.keepTtl ? op.update : op.set;
    case 'cas':
      return last.kind === 'set' && hasExpiry(last) ? undefined : op.cas;
    case 'delete':
      if (operations.at(-2)?.kind === 'delete') return undefined;
      return last.kind === 'delete' && isOneKey(last.span) ? op.delete : op.deleteSpan;
    case 'increment':
      return op.increment;
    case 'expire':
    case 'persist':
      return op.expire;
    default:
      return undefined;
  }
}

function ttlArguments(ttlMs: number | undefined): readonly number[] | undefined {
  return ttlMs === undefined ? undefined : [ttlMs];
}

/** Returns the size of an operation's keys and value, in bytes. */
function bytesOf(one: StoreOperation): number {
  if (one.kind === 'move') return one.from.length + one.to.length;
  if (one.kind === 'lock') return 3 * one.lock.name.length;
  if (one.kind === 'delete' || one.kind === 'range')
    return one.span.start.length + (one.span.end?.length ?? 0);
  if (one.kind === 'value') return one.key.length + (one.expected?.length ?? 0);
  return one.key.length + (one.kind === 'set' ? one.value.length : 0);
}
