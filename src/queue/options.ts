/** The options and arguments of a queue. */
import type { BalsaTransaction } from '../api/balsa-store.js';
import { type Bounds, callTimeout } from '../api/bounds/call-limit.js';
import type { Value } from '../api/store.js';
import {
  abortSignal,
  checkOption,
  group,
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

export interface CheckedAddCall {
  readonly callTimeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface CheckedAddMany extends CheckedJob, CheckedAddCall {
  readonly tx: BalsaTransaction | undefined;
  readonly delayMs: number;
}

export interface CheckedSchedule extends CheckedJob, CheckedAddCall {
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
  callTimeoutMs: callTimeout,
};

export const callOptions: OptionTable<Required<Bounds>> = {
  timeoutMs: callTimeout,
  signal: optional(abortSignal),
};

const anyCall = group(callOptions);

/** The options of a call that has no others. An index, as `map` adds it, is none. */
export function boundsOf(options: unknown): Bounds {
  return typeof options === 'object' && options !== null ? checkOption(anyCall, '', options) : {};
}

export const addCallOptions: OptionTable<CheckedAddCall> = {
  callTimeoutMs: callTimeout,
  signal: optional(abortSignal),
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
  ...addCallOptions,
};

export const addOptions: OptionTable<CheckedAddMany & { readonly id: string | undefined }> = {
  id: optional(idOption),
  ...addManyOptions,
};

export const scheduleOptions: OptionTable<CheckedSchedule> = {
  timeZone: timeZoneOption,
  data: optional({ expected: 'a value', accept: (data) => data }),
  ...jobOptions,
  ...addCallOptions,
};

export const workOptions: OptionTable<CheckedWork> = {
  concurrency: whole({ min: 1, max: 10_000, default: 1 }),
  leaseTtlMs: {
    ...optional(whole({ min: 100, max: dayMs })),
    defaultInWords: '1,000, or 10,000 on etcd',
  },
};

export const pageOptions: OptionTable<
  { limit: number; after: string | undefined } & Required<Bounds>
> = {
  limit: whole({ min: 1, max: 1_000, default: 100 }),
  after: optional(text('the `next` of a page')),
  ...callOptions,
};

export const removeOptions: OptionTable<{ state: JobState | undefined } & Required<Bounds>> = {
  state: optional(stateOption),
  ...callOptions,
};
