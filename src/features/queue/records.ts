/**
 * The stored form of a job in the job queue, and its encoding.
 *
 * `JobRecord` is the value of a job's key. The job's state and priority are in the key itself
 * (`keys.ts`). `RecordCodec` converts records to and from store values under any of the store's
 * codecs, and enforces their size limit. User values (data, progress and result) are encoded
 * separately inside the record, so the queue can move a job without decoding them. This file also
 * converts thrown values to the stored `JobError`.
 */

import { isRaftError, RaftError, tryOrUndefined } from '../../base/errors.ts';
import { inspectText } from '../../base/print/inspect-text.ts';
import {
  type Codec,
  encodeWithToJson,
  jsonToBytes,
  plainBytesOf,
  strictJsonToBytes,
  type Value,
} from '../../for-features.ts';
import type { StoreTraits } from '../shared/traits.ts';
import type { CheckedJob } from './options.ts';
import type { JobError } from './types/index.ts';

/**
 * A user value that is encoded separately from its record. Only code that needs the value pays for
 * decoding it, or fails if it cannot be decoded.
 */
export type Packed = Uint8Array | string;

/**
 * The data and options of a job, which are the same for all its attempts and for all jobs of a
 * schedule.
 */
export interface JobBody {
  readonly data?: Packed;
  readonly attemptsMax: number;
  readonly backoffMs: number;
  readonly timeoutMs?: number;
  readonly keepMs?: number;
  readonly group?: string;
}

/**
 * The stored value of a job. An absent numeric field means 0, unless its comment names a default.
 */
export interface JobRecord extends JobBody {
  /** Default: the result of `generatedId`. A job that has this field also has the key `id/ID`. */
  readonly id?: string;
  /** The id that the job had until it failed and a new job took that id. */
  readonly originalId?: string;
  readonly addedAt: number;
  /** Default: `addedAt`. */
  readonly dueAt?: number;
  /** How many attempts have failed. */
  readonly attempts?: number;
  /** How many times the job's worker died or lost its lease while it had the job. */
  readonly losses?: number;
  /** The job's last attempt is being repeated, because another job may have killed the process. */
  readonly isSpared?: true;
  readonly snoozes?: number;
  /**
   * The error of the latest failed attempt. For a completed job, the reason why it has no result.
   */
  readonly error?: JobError;
  readonly schedule?: string;
  readonly progress?: Packed;
  readonly result?: Packed;
  /**
   * Set while `job.finish` has completed the job but the handler has not returned yet. Names the
   * worker that will store the result.
   */
  readonly worker?: string;
  /**
   * For a job that was added with `replace` and waits for a running job: the rank (sort key) of
   * that job. Default: any job with the same id.
   */
  readonly replaces?: string;
}

/** A job body, with the encoded size of its variable parts: the data and the group name. */
export interface SizedBody {
  readonly body: JobBody;
  readonly bytes: number;
}

/** The space allowed for a record's fields other than its data, assuming a shortened error. */
export const recordOverheadBytes = 1_024;

/**
 * etcd rejects requests of 1.5 MiB. A job just below that size could be added but never claimed, so
 * the limit is lower.
 */
const etcdBytesMax = 2 ** 20;

const causesMax = 3;
const messageLengthMax = 2_000;

/**
 * The `inspect` options for a thrown value that has no message. Apart from the length limit, these
 * are the defaults.
 */
const thrownLimits = {
  lengthMax: messageLengthMax,
  depth: 2,
  maxArrayLength: 100,
  maxStringLength: 10_000,
  breakLength: Infinity,
};

/** Encodes and decodes the queue's values for one store, according to its codec and size limits. */
export class RecordCodec {
  /** The maximum size of one record. It leaves space in a commit for the keys. */
  readonly bytesMax: number;
  /** The bytes left in a commit after a record of the maximum size and the keys. */
  readonly spareBytes: number;
  readonly #codec: Codec;
  /**
   * Whether the store uses the `bytes` codec. That codec cannot store objects, so the queue writes
   * JSON.
   */
  readonly #isRaw: boolean;
  /**
   * Whether the codec can store binary data inside an object. If not, user values are packed as
   * JSON text.
   */
  readonly #supportsBinary: boolean;

  constructor({ codec, valueBytesMax, writeBytesMax, isEtcd }: StoreTraits) {
    const commitBytes = writeBytesMax - Math.min(16_384, writeBytesMax / 4);
    this.bytesMax = Math.min(valueBytesMax, commitBytes, isEtcd ? etcdBytesMax : Infinity);
    this.spareBytes = commitBytes - this.bytesMax;
    this.#codec = codec;
    this.#isRaw = tryOrUndefined(() => codec.encode(0)) === undefined;
    this.#supportsBinary = tryOrUndefined(() => codec.encode(0n)) !== undefined;
  }

  /**
   * Builds a job body from a copy of `data` and the job's options. Throws `RAFT_VALUE_TOO_LARGE` or
   * `RAFT_VALUE_NOT_CLONEABLE`.
   */
  bodyOf(data: Value, job: CheckedJob, recordBytesMax: number = this.bytesMax): SizedBody {
    const { attemptsMax, backoffMs, timeoutMs, keepMs } = job;
    const group = job.group ?? undefined;
    const groupBytes = group === undefined ? 0 : jsonToBytes(group).length;
    const bytesMax = Math.floor(recordBytesMax - Math.min(recordOverheadBytes, recordBytesMax / 4));
    const copy = data === undefined ? undefined : this.pack('data', data, bytesMax - groupBytes);
    // The fields are assigned, because spreading them would cost more than the rest of this method.
    const body: { -readonly [K in keyof JobBody]: JobBody[K] } = copy
      ? { data: copy.packed, attemptsMax, backoffMs }
      : { attemptsMax, backoffMs };
    if (timeoutMs !== undefined) body.timeoutMs = timeoutMs;
    if (keepMs) body.keepMs = keepMs;
    if (group !== undefined) body.group = group;
    return { body, bytes: (copy?.bytes ?? 0) + groupBytes };
  }

  /**
   * Encodes a user value after applying its `toJSON` methods, and returns it with its size inside a
   * record. `what` names the value in error messages. Throws the same errors as `bodyOf`.
   */
  pack(what: string, value: Value, bytesMax: number): { packed: Packed; bytes: number } {
    try {
      if (this.#supportsBinary) {
        const packed = plainBytesOf(encodeWithToJson(value, bytesMax));
        return { packed, bytes: packed.length };
      }
      const packed = strictJsonToBytes(value, bytesMax).toString();
      return { packed, bytes: jsonToBytes(packed, bytesMax).length };
    } catch (error) {
      if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
      const advice = 'Store large data elsewhere, and keep only a reference in the job.';
      const message = `The job's ${what} exceeds the limit of ${bytesMax} bytes. ${advice}`;
      throw new RaftError(error.code, message, { details: error.details });
    }
  }

  unpack<T>(packed: Packed | undefined): T {
    if (packed === undefined) return packed as T;
    return typeof packed === 'string' ? JSON.parse(packed) : (this.#codec.decode(packed) as T);
  }

  toValue(record: object | string | number): Value {
    return this.#isRaw ? jsonToBytes(record) : record;
  }

  fromValue<T>(value: Value): T {
    return this.#isRaw ? JSON.parse(Buffer.from(value as Uint8Array).toString()) : (value as T);
  }

  sizeOf(record: object): number {
    return this.#encode(record).length;
  }

  areEqual(one: object, other: object): boolean {
    return Buffer.compare(this.#encode(one), this.#encode(other)) === 0;
  }

  #encode(record: object): Uint8Array {
    return this.#codec.encode(this.toValue(record));
  }
}

/**
 * Whether the job has failed an attempt or snoozed since it was added or last retried with `retry`.
 */
export function hasBegun({ attempts, snoozes }: JobRecord): boolean {
  return Boolean(attempts || snoozes);
}

/** Whether the job has ever failed an attempt or snoozed, even before a `retry`. */
export function hasRun(record: JobRecord): boolean {
  return hasBegun(record) || isRetried(record);
}

/**
 * Whether `retry` revived this failed job, and no attempt has failed since. Only `retry` stores an
 * explicit 0.
 */
export function isRetried({ attempts }: JobRecord): boolean {
  return attempts === 0;
}

/** Converts any thrown value to the form in which it is stored with a job. */
export function jobErrorOf(thrown: unknown): JobError {
  const field = (name: string): string | undefined => {
    const value = tryOrUndefined(() => Object(thrown)[name]);
    return typeof value === 'string' || typeof value === 'number' ? `${value}` : undefined;
  };
  const [code, stack] = [field('code'), field('stack')];
  return {
    name: truncate(field('name') ?? 'Error', 64),
    message: truncate(tryOrUndefined(() => messageOf(thrown, causesMax)) ?? '', messageLengthMax),
    ...(code !== undefined && { code: truncate(code, 64) }),
    ...(stack !== undefined && { stack: truncate(stack, 4_000) }),
  };
}

/**
 * Returns an error's message followed by those of its causes. The causes matter: `fetch` only says
 * that it failed, and the error of `connect` has no message of its own. A `SuppressedError` has
 * two: the error of a disposal, and the earlier error that it replaced.
 */
function messageOf(thrown: unknown, causes: number): string {
  if (typeof thrown === 'string') return thrown;
  const { message, errors, error, suppressed, cause = errors?.[0] } = Object(thrown);
  if (typeof message !== 'string') return inspectText(thrown, thrownLimits);
  // The earlier error comes first, because the message may be truncated.
  const reasons =
    suppressed !== undefined && 'error' in Object(thrown) ? [suppressed, error] : [cause];
  const why = reasons
    .flatMap((reason) =>
      reason === undefined || causes === 0 ? [] : messageOf(reason, causes - 1),
    )
    .join('; then ');
  return message.includes(why) ? message : [message, why].filter(Boolean).join(': ');
}

/**
 * Drops an error's stack and truncates its message. Used for jobs that will run again, of which
 * there may be millions.
 */
export function shortenError({ stack: _, message, ...rest }: JobError, lengthMax = 200): JobError {
  return { ...rest, message: truncate(message, lengthMax) };
}

/** Creates the error for a job that its worker no longer owns. */
export function jobLostError(why: string): RaftError {
  return new RaftError('RAFT_LEASE_ENDED', why, { details: { outcome: 'rejected' } });
}

/**
 * Returns the record without the named fields. Setting them to `undefined` is not enough, because
 * they would still be stored.
 */
export function without(record: JobRecord, ...names: (keyof JobRecord)[]): JobRecord {
  if (!names.some((name) => name in record)) return record;
  const kept = Object.entries(record).filter(([name]) => !names.includes(name as keyof JobRecord));
  return Object.fromEntries(kept) as unknown as JobRecord;
}

function truncate(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
}
