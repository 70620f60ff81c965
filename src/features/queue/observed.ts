/** What the queue tells `simulate`. Outside a simulation, all of it does nothing. */

import { outcomeSaidBy } from '../../api/write-outcome.js';
import { orNothing } from '../../base/errors.js';
import { type FeatureObserver, simulatedObserver } from '../../base/runtime/simulated.js';
import type { JobStore, StoredJob } from './job-store.js';
import { featurePrefix, type StoredState } from './keys.js';
import type { JobRecord } from './records.js';

/** As much of a `Change` as is told. */
interface Move {
  readonly job: StoredJob;
  readonly to?: { readonly state: StoredState; readonly record: JobRecord } | undefined;
}

const feature = { name: 'the queue', prefix: featurePrefix };

/** The errors with which a fault ends an attempt. */
const faultCodes = [
  'RAFT_LEASE_ENDED',
  'RAFT_TIMEOUT',
  'RAFT_NO_LEADER',
  'RAFT_NO_QUORUM',
  'RAFT_NODE_DOWN',
];

export function observer(): FeatureObserver | undefined {
  return simulatedObserver(feature);
}

export function observedCall<T>(method: string, run: () => Promise<T>): Promise<T> {
  return observer()?.call(method, [], run) ?? run();
}

/** For a call of the store that has no key. */
export function unobserved<T>(run: () => Promise<T>): Promise<T> {
  return observer()?.hide(run) ?? run();
}

/** A watch from this revision on misses nothing that happens after the call. */
export async function presentRevision({ store }: JobStore, signal?: AbortSignal): Promise<number> {
  return (await unobserved(() => store.atomic().commit(signal && { signal }))).revision;
}

export function noteStart(jobStore: JobStore, job: StoredJob): void {
  observer()?.event(`${attemptText(jobStore, job)} starts`, valuesOf(jobStore, job), 'ok');
}

/** How an attempt has ended, in the words of its line. */
const endings = {
  completed: 'ends',
  snoozed: 'snoozes',
  failed: 'fails',
  lost: 'is aborted, its worker has lost the job',
  cancelled: 'is aborted, the job is cancelled',
  withdrawn: 'is aborted, the job goes back to the queue',
} as const;

export type Ending = keyof typeof endings;

/** `change`: what the worker is going to write. Without one, the job is finished or gone. */
export function noteEnd(jobStore: JobStore, job: StoredJob, how: Ending, change?: Move): void {
  const seen = observer();
  if (seen === undefined) return;
  const error = how === 'failed' ? change?.to?.record.error : undefined;
  const values = [...valuesOf(jobStore, job), ...(error ? [error.message] : [])];
  const outcome = how === 'completed' || how === 'snoozed' ? 'ok' : 'fail';
  seen.event(`${attemptText(jobStore, job)} ${endings[how]}`, values, outcome);
  const isAway = !change || how === 'snoozed' || how === 'withdrawn';
  if (isAway && hasOneAttemptLeft(job.record)) seen.release(idOf(jobStore, job));
}

/** Notes a commit that has the first `count` changes, and returns it. */
export function observedCommit<Result extends { readonly succeeded: boolean }>(
  jobStore: JobStore,
  { changes, count }: { readonly changes: readonly Move[]; readonly count: number },
  commit: Promise<Result>,
): Promise<Result> {
  const seen = observer();
  if (seen === undefined) return commit;
  const moves = changes.slice(0, count);
  // Others may see the commit before this worker hears of it, which a fault may delay for ever.
  const warnings = moves.flatMap(({ job, to }) => {
    if (to?.state === 'waiting' && hasOneAttemptLeft(to.record)) seen.spare(idOf(jobStore, job));
    const warning = to?.state === 'failed' ? warningOf(jobStore, to.record) : undefined;
    return warning === undefined ? [] : [seen.warn(warning, valuesOf(jobStore, job))];
  });
  const end = (isDone: boolean): void => {
    if (isDone) for (const move of moves) noteMove(seen, jobStore, move);
    else for (const takeBack of warnings) takeBack();
  };
  commit.then(
    ({ succeeded }) => end(succeeded),
    // A write whose answer was lost has mostly happened.
    (error: unknown) => end(outcomeSaidBy(error) === 'unknown'),
  );
  return commit;
}

function noteMove(seen: FeatureObserver, jobStore: JobStore, { job, to }: Move): void {
  const note = (text: string): void => seen.event(text, valuesOf(jobStore, job), 'fail');
  if ((to?.record.losses ?? 0) > (job.record.losses ?? 0)) {
    const how = to?.record.isSpared && to.state === 'waiting' ? 'is repeated, it was' : 'counts as';
    note(`${attemptText(jobStore, job)} ${how} lost with its worker`);
  }
  if (to?.state === 'failed') note(`${jobStore.name}: a job is failed, it has no attempt left`);
  if (to === undefined || to.state === 'failed' || to.state === 'completed')
    seen.release(idOf(jobStore, job));
}

/** For the record of a failed job. `undefined` if no fault can have had a part in that. */
function warningOf({ name }: JobStore, record: JobRecord): string | undefined {
  const { losses, attemptsMax, error } = record;
  const advice = 'If the test needs it done, raise attemptsMax. The job';
  if (losses) {
    const why = `${losses} of ${attemptsMax} were lost with their worker`;
    return `Faults have used up the attempts of a job of ${name}: ${why}. ${advice}`;
  }
  if (!faultCodes.includes(error?.code ?? '')) return undefined;
  const why = `${error?.code}, which faults can cause`;
  return `The last attempt of a job of ${name} has failed with ${why}. ${advice}`;
}

/** A job that has only one attempt from the start is not spared: it would never meet a fault. */
function hasOneAttemptLeft({ attempts = 0, attemptsMax }: JobRecord): boolean {
  return attempts > 0 && attempts === attemptsMax - 1;
}

function idOf({ prefix }: JobStore, { id }: StoredJob): string {
  return prefix + id;
}

function attemptText({ name }: JobStore, { record }: StoredJob): string {
  return `${name}: attempt ${(record.attempts ?? 0) + 1} of ${record.attemptsMax}`;
}

function valuesOf({ records }: JobStore, { id, record }: StoredJob): unknown[] {
  const { schedule } = record;
  return [
    orNothing(() => records.unpack(record.data)),
    schedule === undefined ? { id } : { schedule },
  ];
}
