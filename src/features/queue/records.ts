/** What a queue stores of a job, and how that becomes a value under each codec. */
import type { Codec } from '../../api/codec.js';
import type { Value } from '../../api/store.js';
import { isRaftError, orNothing, RaftError } from '../../base/errors.js';
import { inspectText } from '../../base/print/inspect-text.js';
import { jsonToBytes } from '../../protocol/encoding/json-writer.js';
import type { StoreTraits } from '../shared/traits.js';
import type { CheckedJob } from './options.js';
import type { JobError } from './types.js';

/** A value of the user, encoded by itself. Only its reader pays for it, or fails if it cannot. */
export type Packed = Uint8Array | string;

/** What all attempts of a job, and all jobs of a schedule, have in common. */
export interface JobBody {
  readonly data?: Packed;
  readonly attemptsMax: number;
  readonly backoffMs: number;
  readonly timeoutMs?: number;
  readonly keepMs?: number;
  readonly group?: string;
}

/** A field that is absent is 0, or has the value that its comment names. */
export interface JobRecord extends JobBody {
  /** Default: `generatedId`. A job that has this field also has the key `id/ID`. */
  readonly id?: string;
  readonly addedAt: number;
  /** Default: `addedAt`. */
  readonly dueAt?: number;
  /** Those that have failed. */
  readonly attempts?: number;
  /** How often its worker was lost. */
  readonly losses?: number;
  /** Its last attempt is repeated, because another job may have killed the process. */
  readonly isSpared?: true;
  readonly snoozes?: number;
  /** Of a completed job: why it has no result. */
  readonly error?: JobError;
  readonly schedule?: string;
  readonly progress?: Packed;
  readonly result?: Packed;
  /** The job is completed by `finish`, and its handler on this worker has yet to return. */
  readonly worker?: string;
  /** Of a successor: the rank of the job that it replaces. Default: any job with its id. */
  readonly replaces?: string;
}

/** A body, and a bound on the bytes of a new record with it. */
export interface SizedBody {
  readonly body: JobBody;
  readonly bytes: number;
}

/** What a record may take beside its data, if it has a brief error. */
export const headBytes = 1_024;

/** etcd refuses a request of 1.5 MiB. A job just below that could be added, but never claimed. */
const etcdBytesMax = 2 ** 20;

const causesMax = 3;
const messageLengthMax = 2_000;

/** For a thrown value that has no message. Apart from its length, these are the defaults. */
const thrownLimits = {
  lengthMax: messageLengthMax,
  depth: 2,
  maxArrayLength: 100,
  maxStringLength: 10_000,
  breakLength: Infinity,
};

export class Records {
  /** Of one record. A commit needs room for the keys, too. */
  readonly bytesMax: number;
  /** What a commit has room for beside the largest record and the keys. */
  readonly spareBytes: number;
  readonly #codec: Codec;
  /** The codec `bytes` stores no objects, so the queue writes JSON. */
  readonly #isRaw: boolean;
  readonly #hasBytes: boolean;

  constructor({ codec, valueBytesMax, writeBytesMax, isEtcd }: StoreTraits) {
    const commitBytes = writeBytesMax - Math.min(16_384, writeBytesMax / 4);
    this.bytesMax = Math.min(valueBytesMax, commitBytes, isEtcd ? etcdBytesMax : Infinity);
    this.spareBytes = commitBytes - this.bytesMax;
    this.#codec = codec;
    this.#isRaw = orNothing(() => codec.encode(0)) === undefined;
    this.#hasBytes = orNothing(() => codec.encode(0n)) !== undefined;
  }

  /** Copies the data. Throws `RAFT_VALUE_TOO_LARGE` and `RAFT_VALUE_NOT_CLONEABLE`. */
  bodyOf(data: Value, job: CheckedJob, recordBytesMax: number = this.bytesMax): SizedBody {
    const { attemptsMax, backoffMs, timeoutMs, keepMs, group } = job;
    const options = {
      attemptsMax,
      backoffMs,
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(keepMs && { keepMs }),
      ...(group !== undefined && { group }),
    };
    const groupBytes = group === undefined ? 0 : jsonToBytes(group).length;
    if (data === undefined) return { body: options, bytes: groupBytes };
    const bytesMax = Math.floor(recordBytesMax - Math.min(headBytes, recordBytesMax / 4));
    const { packed, bytes } = this.pack('data', data, bytesMax - groupBytes);
    return { body: { data: packed, ...options }, bytes: bytes + groupBytes };
  }

  /** Copies a value, and tells its bytes within a record. Throws as `bodyOf` does. */
  pack(what: string, value: Value, bytesMax: number): { packed: Packed; bytes: number } {
    try {
      if (this.#hasBytes) {
        const packed = this.#codec.encode(value, bytesMax);
        return { packed, bytes: packed.length };
      }
      const packed = jsonToBytes(value, bytesMax).toString();
      return { packed, bytes: jsonToBytes(packed, bytesMax).length };
    } catch (error) {
      if (!isRaftError(error, 'RAFT_VALUE_TOO_LARGE')) throw error;
      const advice = 'keep large data elsewhere, and give the job its name';
      const message = `the ${what} of this job may take ${bytesMax} bytes, and takes more; ${advice}`;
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

/** Whether an attempt of the job has ended since it was added or retried. */
export function hasBegun({ attempts, snoozes }: JobRecord): boolean {
  return Boolean(attempts || snoozes);
}

/** Whether an attempt of the job has ever ended, even before a `retry`. */
export function hasRun(record: JobRecord): boolean {
  return hasBegun(record) || isRetried(record);
}

/** Only `retry` of a failed job stores this 0. */
export function isRetried({ attempts }: JobRecord): boolean {
  return attempts === 0;
}

/** What a job keeps of anything that was thrown. */
export function jobErrorOf(thrown: unknown): JobError {
  const field = (name: string): string | undefined => {
    const value = orNothing(() => Object(thrown)[name]);
    return typeof value === 'string' || typeof value === 'number' ? `${value}` : undefined;
  };
  const [code, stack] = [field('code'), field('stack')];
  return {
    name: cut(field('name') ?? 'Error', 64),
    message: cut(orNothing(() => messageOf(thrown, causesMax)) ?? '', messageLengthMax),
    ...(code !== undefined && { code: cut(code, 64) }),
    ...(stack !== undefined && { stack: cut(stack, 4_000) }),
  };
}

/** With its causes: `fetch` only says that it has failed, and `connect` says nothing itself. */
function messageOf(thrown: unknown, causes: number): string {
  if (typeof thrown === 'string') return thrown;
  const { message, errors, cause = errors?.[0] } = Object(thrown);
  if (typeof message !== 'string') return inspectText(thrown, thrownLimits);
  const why = cause === undefined || causes === 0 ? '' : messageOf(cause, causes - 1);
  return message.includes(why) ? message : [message, why].filter(Boolean).join(': ');
}

/** For a job that will run again: there may be millions of those. */
export function brief({ stack: _, message, ...rest }: JobError, lengthMax = 200): JobError {
  return { ...rest, message: cut(message, lengthMax) };
}

/** The reason for a job that its worker no longer has. */
export function lost(why: string): RaftError {
  return new RaftError('RAFT_LEASE_ENDED', why, { details: { outcome: 'rejected' } });
}

/** The record without some fields. A field that is `undefined` would be stored. */
export function without(record: JobRecord, ...names: (keyof JobRecord)[]): JobRecord {
  if (!names.some((name) => name in record)) return record;
  const kept = Object.entries(record).filter(([name]) => !names.includes(name as keyof JobRecord));
  return Object.fromEntries(kept) as unknown as JobRecord;
}

function cut(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text;
}
