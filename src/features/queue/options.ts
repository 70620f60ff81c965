/**
 * The validation tables for the job queue's options and arguments. Each table gives the accepted
 * range and the default of every option of one call, and the `Checked…` types describe the options
 * after validation. The reference documentation takes its ranges and defaults from these tables.
 * `types/` explains what the options mean.
 */

import {
  abortSignal,
  checkOption,
  decimal,
  flag,
  group,
  integer,
  type Option,
  type OptionTable,
  oneOf,
  optional,
  optionError,
  protective,
  text,
} from '../../base/options/options.ts';
import {
  type CallLimitOptions,
  callTimeout,
  type Transaction,
  type Value,
} from '../../for-features.ts';
import {
  type CheckedChange,
  callOptions,
  changeOptions,
  shortText,
  txOption,
} from '../shared/arguments.ts';
import { priorityMax } from './keys.ts';
import type { JobState, QueueOptions, WorkLimits } from './types/index.ts';

export interface CheckedJob {
  readonly priority: number;
  readonly attemptsMax: number;
  readonly backoffMs: number;
  readonly timeoutMs: number | undefined;
  readonly keepMs: number | undefined;
  readonly group: string | null | undefined;
}

export interface CheckedAddCall {
  readonly callTimeoutMs: number | undefined;
  readonly signal: AbortSignal | undefined;
}

export interface CheckedAddMany extends CheckedJob, CheckedAddCall {
  readonly tx: Transaction | undefined;
  readonly delayMs: number;
}

export interface CheckedAdd extends CheckedAddMany {
  readonly id: string | undefined;
  readonly replace: boolean;
}

export interface CheckedSchedule extends CheckedJob, CheckedAddCall {
  readonly timeZone: string;
  readonly data: Value;
  readonly overlap: 'allow' | 'skip';
}

export interface CheckedWork {
  readonly concurrency: number;
  readonly leaseTtlMs: number | undefined;
}

const dayMs = 86_400_000;
const centuryMs = 36_500 * dayMs;

export const idOption: Option<string> = shortText(256, 'a job id');
const groupName = shortText(256, 'the name of a job group');
const states = ['waiting', 'delayed', 'active', 'failed'] as const;
export const anyStateOption: Option<JobState | 'completed'> = oneOf([...states, 'completed']);
const delayOption: Option<number> = integer({ min: 0, max: centuryMs });
/**
 * The argument of `job.snooze`. Fractions are accepted, because handlers often compute this value,
 * and a validation error would cost the job an attempt.
 */
export const snoozeOption: Option<number> = decimal({ min: 0, max: centuryMs });

export const timeZoneOption: Option<string> = {
  ...text('an IANA time zone, such as Europe/Berlin'),
  default: 'UTC',
};

export const queueOptions: OptionTable<Required<QueueOptions>> = {
  failedMax: optional(integer({ min: 0 })),
  failedBytesMax: optional(integer({ min: 0 })),
  failedKeepMs: optional(delayOption),
  callTimeoutMs: callTimeout,
};

const workLimit = protective(
  optional(integer({ min: 1 })),
  'Pass an integer. For no limit, omit the option, as in { ...(max && { activeMax: max }) }.',
);

export const limitOptions: OptionTable<Record<keyof WorkLimits, number | undefined>> = {
  activeMax: workLimit,
  startsMax: workLimit,
  windowMs: optional(integer({ min: 1, max: 365 * dayMs })),
};

const limitsOption = group(limitOptions);

/** Validates the argument of `setLimits`, and returns only the limits that are set. */
export function limitsOf(limits: unknown): WorkLimits {
  const { activeMax, startsMax, windowMs } = checkOption(limitsOption, 'limits', limits);
  if ((startsMax === undefined) !== (windowMs === undefined)) {
    const name = startsMax === undefined ? 'limits.startsMax' : 'limits.windowMs';
    throw optionError(
      name,
      `'${name}' is missing. A rate limit needs both 'startsMax' and 'windowMs'.`,
    );
  }
  return { ...(activeMax && { activeMax }), ...(startsMax && { startsMax, windowMs }) };
}

export const addCallOptions: OptionTable<CheckedAddCall> = {
  callTimeoutMs: callTimeout,
  signal: optional(abortSignal),
};

export const jobOptions: OptionTable<CheckedJob> = {
  priority: integer({ min: -priorityMax, max: priorityMax, default: 0 }),
  attemptsMax: integer({ min: 1, default: 3 }),
  backoffMs: integer({ min: 0, max: 365 * dayMs, default: 1_000 }),
  // A Node.js timer can last at most 24.8 days.
  timeoutMs: optional(integer({ min: 1, max: 24 * dayMs })),
  keepMs: optional(delayOption),
  group: protective(
    optional({
      expected: `${groupName.expected}, or null`,
      accept: (value, name) => (value === null ? value : groupName.accept(value, name)),
    }),
    'Pass the name of the group. For a job that belongs to no group, pass group: null.',
  ),
};

export const addManyOptions: OptionTable<CheckedAddMany> = {
  tx: txOption,
  delayMs: { ...delayOption, default: 0 },
  ...jobOptions,
  ...addCallOptions,
};

export const addOptions: OptionTable<CheckedAdd> = {
  id: protective(
    optional(idOption),
    'Pass the id by which duplicates are recognized. To add the job unconditionally, omit the option.',
  ),
  replace: flag(false),
  ...addManyOptions,
};

export const scheduleOptions: OptionTable<CheckedSchedule> = {
  timeZone: timeZoneOption,
  data: optional({ expected: 'a value', accept: (data) => data }),
  overlap: { ...oneOf(['allow', 'skip']), default: 'allow' },
  ...jobOptions,
  ...addCallOptions,
};

export const workOptions: OptionTable<CheckedWork> = {
  concurrency: integer({ min: 1, max: 10_000, default: 1 }),
  leaseTtlMs: {
    ...optional(integer({ min: 100, max: dayMs })),
    defaultInWords: '1,000, or 10,000 on etcd',
  },
};

export const pageOptions: OptionTable<
  { limit: number; after: string | undefined; reverse: boolean } & Required<CallLimitOptions>
> = {
  limit: integer({ min: 1, max: 1_000, default: 100 }),
  after: optional(text("the 'next' cursor from the previous page")),
  reverse: flag(false),
  ...callOptions,
};

export const removeOptions: OptionTable<
  { state: JobState | 'completed' | undefined } & CheckedChange
> = {
  state: protective(
    optional(anyStateOption),
    'Pass the state that the job must be in. To remove it in any state, omit the option.',
  ),
  ...changeOptions,
};
