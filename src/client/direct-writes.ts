/** Writes that one command can do, or one batch. They need no plan (`api/writes/`). */
import { step } from '../api/atomic.js';
import type {
  CheckedDelete,
  CheckedIncrement,
  CheckedSet,
  WriteCall,
} from '../api/call-options.js';
import { deletedSpanOf, isRange, keyBytes, keyText } from '../api/key-range.js';
import type { CommitCall, CommitResult, StoreOperation } from '../api/operation.js';
import { notANumber } from '../api/refusal.js';
import type { CasResult, DeleteResult, Key, KeyRange, SetResult, Value } from '../api/store.js';
import { checkOption, invalidOption } from '../options/options.js';
import type { BatchWriter } from '../protocol/batch-writer.js';
import { op } from '../protocol/command.js';
import { numberAt } from '../protocol/number.js';
import { outcome } from '../protocol/outcome.js';
import { type CommandAnswer, setResultOf } from './batches/answers.js';
import type { BatchOptions } from './batches/batch.js';
import type { CommandEncoder } from './command-encoder.js';
import type { ClientCore } from './core.js';
import { withManySets } from './many-sets.js';
import { commitResultOf, deletedBy, deleteResultOf, unlessEnded } from './results.js';

/** No call has a lock, or a key in `once`. */
export class DirectWrites {
  readonly #core: ClientCore;
  readonly #encoder: CommandEncoder;
  readonly #optionsOf: (call: WriteCall | CommitCall) => BatchOptions;

  /** `optionsOf` throws if the client is closed. */
  constructor(
    core: ClientCore,
    encoder: CommandEncoder,
    optionsOf: (call: CommitCall) => BatchOptions,
  ) {
    this.#core = core;
    this.#encoder = encoder;
    this.#optionsOf = optionsOf as (call: WriteCall | CommitCall) => BatchOptions;
  }

  set(key: Key, value: Value, call: CheckedSet): Promise<SetResult> {
    const encoder = this.#encoder;
    const own = encoder.value(value);
    const batch = this.#optionsOf(call);
    const result = this.#core.writes.add(
      batch,
      op.set,
      encoder.key(key),
      own,
      encoder.setArguments(call),
    );
    if (call.leaseId !== undefined) return unlessEnded(result, call.leaseId);
    return result as Promise<SetResult>;
  }

  async delete(target: Key | KeyRange, call: CheckedDelete): Promise<DeleteResult> {
    const { writes, engine } = this.#core;
    const batch = this.#optionsOf(call);
    const { ifRevision } = call;
    if (!isRange(target)) {
      const key = this.#encoder.key(target);
      const numbers = ifRevision === undefined ? undefined : [ifRevision];
      return deleteResultOf(
        await writes.add(batch, op.delete, key, undefined, numbers),
        engine.codec,
      );
    }
    if (ifRevision !== undefined) {
      throw invalidOption('ifRevision', 'is given for a range', 'it for one key only');
    }
    const span = deletedSpanOf(target, engine);
    const encode = (writer: BatchWriter): boolean => writer.addSpan(op.deleteSpan, span);
    return deleteResultOf(await writes.addBy(batch, op.deleteSpan, encode), engine.codec);
  }

  async increment(key: Key, by: number | undefined, call: CheckedIncrement): Promise<number> {
    const { writes, engine } = this.#core;
    const number = this.#encoder.number(checkOption(step, 'by', by));
    const answer = await writes.add<CommandAnswer>(
      this.#optionsOf(call),
      op.increment,
      this.#encoder.key(key),
      number,
      this.#encoder.ttlArguments(call.ttlMs),
    );
    if (answer.outcome === outcome.notNumber) throw notANumber(keyText(keyBytes(key, engine)));
    return numberAt(answer.bytes, 0, answer.bytes.length) ?? 0;
  }

  async cas(
    key: Key,
    { expected, value }: { readonly expected: Value; readonly value: Value },
    call: WriteCall,
  ): Promise<CasResult> {
    const { writes, engine } = this.#core;
    const batch = this.#optionsOf(call);
    const pair = { expected: this.#encoder.value(expected), value: this.#encoder.value(value) };
    const own = this.#encoder.key(key);
    const answer = await writes.addBy<CommandAnswer>(batch, op.cas, (writer) =>
      writer.cas(own, pair),
    );
    return setResultOf(answer, engine.codec);
  }

  async commit(operations: readonly StoreOperation[], call: CommitCall): Promise<CommitResult> {
    const { writes, engine } = this.#core;
    const encode = (writer: BatchWriter): boolean => this.#encoder.addAtomic(writer, operations);
    const answers = await writes.addWhole<CommandAnswer[]>(this.#optionsOf(call), encode);
    const result = commitResultOf(operations, answers, engine.codec);
    return call.countsDeleted ? { ...result, deleted: deletedBy(operations, answers) } : result;
  }

  /** Only the size of a log entry limits the number of keys. */
  async setMany(values: ReadonlyMap<Key, Value>, call: WriteCall): Promise<SetResult> {
    const { writes, requests, engine } = this.#core;
    const answers = await withManySets(values, this.#encoder, requests.limits, (sets) => {
      const copy = (writer: BatchWriter): boolean => writer.addAll(sets);
      return writes.addWhole<CommandAnswer[]>(this.#optionsOf(call), copy, sets.byteLength);
    });
    return commitResultOf([], answers, engine.codec);
  }
}
