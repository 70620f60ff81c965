/** The options and arguments of a queue. */
import type { BalsaTransaction } from '../api/balsa-store.js';
import type { Value } from '../api/store.js';
import {
  abortSignal,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  text,
  whole,
} from '../options/options.js';
import { priorityMax } from './keys.js';
import type { JobState, QueueOptions } from './types.js';

export interface CheckedJob {
  readonly priority: number;
  readonly attemptsMax: number;
  readonly backoffMs: number;
  readonly timeoutMs: number | undefined;
}

export interface CheckedAddMany extends CheckedJob {
  readonly tx: BalsaTransaction | undefined;
  readonly delayMs: number;
}

export interface CheckedSchedule extends CheckedJob {
  readonly timeZone: string;
  readonly data: Value;
}

export interface CheckedWork {
  readonly concurrency: number;
  readonly leaseTtlMs: number | undefined;
}

const dayMs = 86_400_000;
const centuryMs = 36_500 * dayMs;

function shortText(bytesMax: number): Option<string> {
  const fits = (value: string): boolean =>
    value !== '' && Buffer.byteLength(value) <= bytesMax && !/\p{Surrogate}/u.test(value);
  return {
    expected: `a well-formed string of 1 to ${bytesMax} bytes`,
    accept: (value) => (typeof value === 'string' && fits(value) ? value : undefined),
  };
}

/** Of a queue or a schedule. */
export const nameOption: Option<string> = shortText(128);
export const idOption: Option<string> = shortText(256);
export const stateOption: Option<JobState> = oneOf(['waiting', 'delayed', 'active', 'failed']);

export const timeZoneOption: Option<string> = {
  ...text('an IANA time zone, such as Europe/Berlin'),
  default: 'UTC',
};

const transaction: Option<BalsaTransaction> = {
  expected: 'the tx of store.transaction or of job.finish',
  accept: (tx) => {
    const has = (method: string): boolean => typeof Object(tx)[method] === 'function';
    return has('get') && has('increment') && !has('atomic') ? (tx as BalsaTransaction) : undefined;
  },
};

export const queueOptions: OptionTable<Required<QueueOptions>> = {
  failedMax: whole({ min: 0, default: 10_000 }),
};

export const jobOptions: OptionTable<CheckedJob> = {
  priority: whole({ min: -priorityMax, max: priorityMax, default: 0 }),
  attemptsMax: whole({ min: 1, default: 3 }),
  backoffMs: whole({ min: 0, max: 365 * dayMs, default: 1_000 }),
  // One timer of Node.js lasts for 24.8 days at most.
  timeoutMs: optional(whole({ min: 1, max: 24 * dayMs })),
};

export const addManyOptions: OptionTable<CheckedAddMany> = {
  tx: optional(transaction),
  delayMs: whole({ min: 0, max: centuryMs, default: 0 }),
  ...jobOptions,
};

export const addOptions: OptionTable<CheckedAddMany & { readonly id: string | undefined }> = {
  id: optional(idOption),
  ...addManyOptions,
};

export const scheduleOptions: OptionTable<CheckedSchedule> = {
  timeZone: timeZoneOption,
  data: optional({ expected: 'a value', accept: (data) => data }),
  ...jobOptions,
};

export const workOptions: OptionTable<CheckedWork> = {
  concurrency: whole({ min: 1, max: 10_000, default: 1 }),
  leaseTtlMs: {
    ...optional(whole({ min: 100, max: dayMs })),
    defaultInWords: '1,000, or 10,000 on etcd',
  },
};

export const pageOptions: OptionTable<{ limit: number; after: string | undefined }> = {
  limit: whole({ min: 1, max: 1_000, default: 100 }),
  after: optional(text('the `next` of a page')),
};

export const removeOptions: OptionTable<{ state: JobState | undefined }> = {
  state: optional(stateOption),
};

export const closeOptions: OptionTable<{ signal: AbortSignal | undefined }> = {
  signal: optional(abortSignal),
};
