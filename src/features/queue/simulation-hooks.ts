/**
 * The job queue's hooks for `simulate`, balsa's deterministic fault simulator for user code.
 * Outside a simulation, the hooks have no effect.
 *
 * When a simulation fails, its report shows queue calls and job events ("attempt 2 of 3 starts")
 * instead of the queue's raw store operations. The hooks also add a warning if injected faults used
 * up a job's attempts, and ask the simulator to hold back faults while a job is on its last
 * attempt.
 */

import { tryOrUndefined } from '../../base/errors.ts';
import { type FeatureObserver, simulatedObserver } from '../../base/runtime/simulated.ts';
import { outcomeClaimedBy } from '../../for-features.ts';
import type { JobStore, StoredJob } from './job-store.ts';
import { featurePrefix, type StoredState } from './keys.ts';
import type { JobRecord } from './records.ts';

/** The part of a `Change` that is reported to the simulator. */
interface Move {
  readonly job: StoredJob;
  readonly to?: { readonly state: StoredState; readonly record: JobRecord } | undefined;
}

const feature = { name: 'the queue', prefix: featurePrefix };

/** The error codes with which an injected fault can fail an attempt. */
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

/** Runs `run`, and shows it in the simulation's report as one call named `method`. */
export function observedCall<T>(method: string, run: () => Promise<T>): Promise<T> {
  return observer()?.call(method, [], run) ?? run();
}

/**
 * Hides a store call from the simulation's report. The queue's other calls are hidden by their key
 * prefix, so only calls without a key need this.
 */
export function unobserved<T>(run: () => Promise<T>): Promise<T> {
  return observer()?.hide(run) ?? run();
}

/**
 * Returns the store's current revision, by committing an empty write. A watch that starts from this
 * revision misses nothing that happens after the call.
 */
export async function currentRevision({ store }: JobStore, signal?: AbortSignal): Promise<number> {
  return (await unobserved(() => store.atomic().commit(signal && { signal }))).revision;
}

export function recordAttemptStart(jobStore: JobStore, job: StoredJob): void {
  observer()?.event(`${attemptText(jobStore, job)} starts`, valuesOf(jobStore, job), 'ok');
}

/** The ways in which an attempt can finish, with the wording for the simulation's report. */
const endingTexts = {
  completed: 'completes',
  snoozed: 'snoozes',
  failed: 'fails',
  lost: 'is aborted because its worker lost the job',
  cancelled: 'is aborted because the job was cancelled',
  withdrawn: 'is aborted, and the job returns to the queue',
} as const;

export type AttemptEnding = keyof typeof endingTexts;

/**
 * Reports that an attempt finished. `change` is what the worker is about to write. It is absent if
 * the job was completed by `job.finish` or is gone.
 */
export function recordAttemptEnd(
  jobStore: JobStore,
  job: StoredJob,
  how: AttemptEnding,
  change?: Move,
): void {
  const simulation = observer();
  if (simulation === undefined) return;
  const error = how === 'failed' ? change?.to?.record.error : undefined;
  const values = [...valuesOf(jobStore, job), ...(error ? [error.message] : [])];
  const outcome = how === 'completed' || how === 'snoozed' ? 'ok' : 'fail';
  simulation.event(`${attemptText(jobStore, job)} ${endingTexts[how]}`, values, outcome);
  const isReleased = !change || how === 'snoozed' || how === 'withdrawn';
  if (isReleased && hasOneAttemptLeft(job.record)) simulation.release(idOf(jobStore, job));
}

/**
 * Reports the job events of a commit that contains the first `count` of `changes`, and returns
 * `commit` unchanged.
 */
export function observedCommit<Result extends { readonly succeeded: boolean }>(
  jobStore: JobStore,
  { changes, count }: { readonly changes: readonly Move[]; readonly count: number },
  commit: Promise<Result>,
): Promise<Result> {
  const simulation = observer();
  if (simulation === undefined) return commit;
  const moves = changes.slice(0, count);
  // Other clients may see the commit before this worker gets the response, which a fault can delay
  // indefinitely. The warnings are therefore added now, and withdrawn if the commit fails.
  const warnings = moves.flatMap(({ job, to }) => {
    if (to?.state === 'waiting' && hasOneAttemptLeft(to.record))
      simulation.spare(idOf(jobStore, job));
    const warning = to?.state === 'failed' ? warningOf(jobStore, to.record) : undefined;
    return warning === undefined ? [] : [simulation.warn(warning, valuesOf(jobStore, job))];
  });
  const end = (isDone: boolean): void => {
    if (isDone) for (const move of moves) recordMove(simulation, jobStore, move);
    else for (const withdraw of warnings) withdraw();
  };
  commit.then(
    ({ succeeded }) => end(succeeded),
    // A write whose response was lost has usually been applied.
    (error: unknown) => end(outcomeClaimedBy(error) === 'unknown'),
  );
  return commit;
}

function recordMove(simulation: FeatureObserver, jobStore: JobStore, { job, to }: Move): void {
  const emit = (text: string): void => simulation.event(text, valuesOf(jobStore, job), 'fail');
  if ((to?.record.losses ?? 0) > (job.record.losses ?? 0)) {
    const how = to?.record.isSpared && to.state === 'waiting' ? 'is repeated' : 'counts as failed';
    emit(`${attemptText(jobStore, job)} ${how} because its worker was lost`);
  }
  if (to?.state === 'failed') emit(`${jobStore.name}: a job fails permanently`);
  if (to === undefined || to.state === 'failed' || to.state === 'completed')
    simulation.release(idOf(jobStore, job));
}

/**
 * Returns a warning for a permanently failed job, or `undefined` if no injected fault can have
 * contributed to the failure.
 */
function warningOf({ name }: JobStore, record: JobRecord): string | undefined {
  const { losses, attemptsMax, error } = record;
  const advice = "If the test needs the job to complete, raise 'attemptsMax'. Affected job";
  if (losses) {
    const why = `its worker was lost in ${losses} of ${attemptsMax} attempts`;
    return `Injected faults used up the attempts of a job in queue ${name}: ${why}. ${advice}`;
  }
  if (!faultCodes.includes(error?.code ?? '')) return undefined;
  const why = `${error?.code}, which injected faults can cause`;
  return `The last attempt of a job in queue ${name} failed with ${why}. ${advice}`;
}

/**
 * Whether the job is down to its last attempt, during which the simulator holds back faults. A job
 * that has only one attempt to begin with does not qualify, or it would never meet a fault.
 */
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
    tryOrUndefined(() => records.unpack(record.data)),
    schedule === undefined ? { id } : { schedule },
  ];
}
