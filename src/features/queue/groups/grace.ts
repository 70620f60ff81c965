/**
 * The grace period that keeps a job queue group busy after its running job is cancelled.
 *
 * The jobs of a group must not overlap, but a cancelled handler keeps running until it reacts to
 * its abort signal. `cancel` therefore leaves the group busy, and writes the name of the job's
 * worker to `meta/stopping/GROUP`. That worker frees the group when the handler exits. Because it
 * may be dead or frozen, every worker also starts a timer, and frees the group once the grace
 * period is over.
 */
import type { Change as KeyChange } from '../../../for-features.ts';
import { type Cancel, startRealTimer } from '../../shared/ambient.ts';
import { reserve } from '../changes.ts';
import type { Check, JobStore, StoredJob } from '../job-store.ts';
import { groupIn, stoppingPath } from '../keys.ts';
import type { MaintenanceScope } from '../maintenance/scope.ts';
import { retryUntilDone } from '../worker/task.ts';
import { holdsGroup, JobWriter } from '../writer.ts';

/** How long a group waits for a handler whose job was cancelled or timed out. */
export const groupGraceMs = 5_000;

/** A `meta/stopping/GROUP` key: the group is waiting for a cancelled handler on `worker`. */
export interface StoppingGroup extends Check {
  readonly group: string;
  readonly worker: string;
}

async function readStopping(jobStore: JobStore): Promise<StoppingGroup[]> {
  const marks: StoppingGroup[] = [];
  for await (const { key, revision, value } of jobStore.entries({ prefix: stoppingPath })) {
    const worker = jobStore.records.fromValue<string>(value);
    marks.push({ key, revision, group: groupOf(key), worker });
  }
  return marks;
}

/**
 * Frees a group unless the job in `busy/GROUP` still holds it. `mark` is the group's
 * `meta/stopping/` key, which exists during its grace period. If it is given, the same commit
 * checks and deletes that key.
 */
export async function freeGroupIfUnheld(
  jobStore: JobStore,
  group: string,
  mark?: Check,
): Promise<void> {
  const busy = await jobStore.read<string>(`busy/${group}`);
  const job = busy.value === undefined ? undefined : await jobStore.find(busy.value);
  const isTaken = job && groupIn(job.rank) === group && holdsGroup(job);
  if (isTaken && !mark) return;
  const write = jobStore.store.atomic();
  if (mark) write.check(mark).delete(mark.key);
  if (!isTaken) {
    const writer = new JobWriter(jobStore, write.check(busy));
    writer.releaseGroup(group, { isFollower: true });
    writer.flush();
  }
  await write.commit(reserve);
}

interface StoppingParts extends Pick<MaintenanceScope, 'jobStore' | 'presence'> {
  readonly slots: { readonly attempts: readonly { readonly stored: StoredJob }[] };
}

/** The groups that are waiting for a cancelled handler on this worker. */
export class StoppingGroups {
  /** The `meta/stopping/` keys that name this worker, as of the last `read`. */
  marks: readonly StoppingGroup[] = [];
  readonly #parts: StoppingParts;

  constructor(parts: StoppingParts) {
    this.#parts = parts;
  }

  /** The groups whose cancelled handler has exited, so that they can be freed. */
  get stopped(): StoppingGroup[] {
    const { attempts } = this.#parts.slots;
    return this.marks.filter(({ group }) =>
      attempts.every(({ stored }) => groupIn(stored.rank) !== group),
    );
  }

  async read(): Promise<void> {
    const { jobStore, presence } = this.#parts;
    this.marks = (await readStopping(jobStore)).filter(({ worker }) => worker === presence.name);
  }

  /** Frees the `stopped` groups, except any that another job holds by now, and deletes their marks. */
  async freeStopped(): Promise<void> {
    const { stopped } = this;
    await Promise.all(
      stopped.map((mark) => freeGroupIfUnheld(this.#parts.jobStore, mark.group, mark)),
    );
    this.marks = this.marks.filter((mark) => !stopped.includes(mark));
  }
}

/**
 * One worker's timers for the `meta/stopping/` keys. Each period starts when this worker sees the
 * key, so it does not depend on wall clocks.
 */
export class GracePeriods {
  readonly #scope: MaintenanceScope;
  readonly #timers = new Map<string, Cancel>();

  constructor(scope: MaintenanceScope) {
    this.#scope = scope;
    scope.presence.signal.addEventListener('abort', () => {
      for (const cancel of this.#timers.values()) cancel();
    });
  }

  /**
   * Starts a timer for each existing key. Called when a new watch starts, which then reports later
   * changes.
   */
  async read(): Promise<void> {
    for (const mark of await readStopping(this.#scope.jobStore)) this.#begin(mark);
  }

  handle(change: KeyChange): void {
    if (change.type === 'delete') this.#forget(change.key);
    else this.#begin(change);
  }

  #begin({ key, revision }: Check): void {
    const { jobStore, presence, rotation } = this.#scope;
    this.#forget(key);
    if (presence.signal.aborted) return;
    const end = (): void => {
      this.#forget(key);
      void retryUntilDone(presence, () =>
        freeGroupIfUnheld(jobStore, groupOf(key), { key, revision }),
      );
    };
    this.#timers.set(key, startRealTimer(groupGraceMs + rotation.maintenanceDelayMs, end));
  }

  #forget(key: string): void {
    this.#timers.get(key)?.();
    this.#timers.delete(key);
  }
}

function groupOf(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1);
}
