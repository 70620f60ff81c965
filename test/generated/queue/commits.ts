/**
 * Watches the store's commits in virtual time, and checks each claim against the queue's settings
 * and jobs at that revision, regardless of the round's calls and faults.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  groupIn,
  locationOf,
  prefixOf,
  priorityIn,
  rulesKeyOf,
  startsCopyKeyOf,
} from '../../../src/features/queue/keys.ts';
import { RecordCodec } from '../../../src/features/queue/records.ts';
import { traitsOf } from '../../../src/features/shared/traits.ts';
import { nowMs } from '../agent.ts';
import type { Run } from '../rounds.ts';
import { identityOf, queueName } from './handlers.ts';
import { orderOf } from './rests.ts';

const prefix = prefixOf(queueName);
const range = { prefix: 'balsa-queue/' };

export class Commits {
  #fault: string | undefined;
  /** Claims that are wrong if their job starts instead of being returned, by the job's rank. */
  readonly #tentative = new Map();
  readonly #run: Run;
  readonly #records: RecordCodec;
  readonly #entries = new Map();
  /** For each group, the revision at which its waiting or admitted jobs last changed. */
  readonly #changedAt = new Map<string, number>();
  /** For each worker, the revision of its last claim. */
  readonly #claimedAt = new Map<string, number>();
  /** The jobs of the last three claims. */
  #row = [];
  readonly #ended = new AbortController();

  constructor(run: Run) {
    this.#run = run;
    this.#records = new RecordCodec(traitsOf(run.clients.store));
    void this.#follow();
  }

  /** The first violation that was found. */
  get fault(): string | undefined {
    const { events } = this.#run.history;
    const started = [...this.#tentative.values()].find(({ job }) =>
      events.some(
        ({ type, token, attempt }) =>
          type === 'start' && token === job.token && attempt > job.attempts,
      ),
    );
    return this.#fault ?? started?.fault;
  }

  close(): void {
    this.#ended.abort();
  }

  /** Returns how many starts the queue has recorded after the wall clock time `ms`. */
  startsAfter(ms: number): number {
    const starts = this.#valueOf(startsCopyKeyOf(queueName)) ?? [];
    return starts.reduce((sum, [atMs, count]) => sum + (atMs > ms ? count : 0), 0);
  }

  /**
   * Follows the commits. If a compaction ends the watch, it rereads the keys and starts another.
   */
  async #follow(): Promise<void> {
    const { store } = this.#run.clients;
    for (const { signal } = this.#ended; !signal.aborted; await sleep(100)) {
      try {
        const { revision } = await store.atomic().commit();
        for (const map of [this.#entries, this.#claimedAt, this.#tentative]) map.clear();
        this.#row = [];
        for await (const one of store.entries(range, { revision })) this.#entries.set(one.key, one);
        for await (const commit of store.watch(range, { since: revision, signal }))
          this.#apply(commit);
      } catch (error) {
        if (!signal.aborted && !/^RAFT_/.test(error.code)) this.#fault ??= error.stack;
      }
    }
  }

  #apply({ changes, revision }): void {
    for (const change of changes) {
      if (change.type === 'delete') this.#entries.delete(change.key);
      else this.#entries.set(change.key, { ...change, revision });
      const [, group] = /\/(?:busy\/|blocked\/.*_)([\da-f]{16})$/.exec(change.key) ?? [];
      if (group) this.#changedAt.set(group, revision);
    }
    const claimed = this.#jobsIn('active/').filter((job) => job.revision === revision);
    for (const job of claimed) {
      this.#row = [...this.#row.slice(-2), job];
      const certain = this.#ofRules() || this.#ofOrder(job);
      const reason = certain || this.#ofUrgency(job);
      if (!reason) continue;
      const fault = `${job.token} was claimed at ${nowMs()} ${reason}`;
      if (certain || job.priority >= 0) this.#fault ??= fault;
      else this.#tentative.set(job.rank, { job, fault });
    }
    if (this.#tentative.size > 0) this.#forgetPutBack();
    if (claimed.length > 0) this.#claimedAt.set(claimed[0].section, revision);
  }

  /** Forgets claims whose job was returned unrun. A job that ran has more attempts or snoozes. */
  #forgetPutBack(): void {
    for (const back of [...this.#jobsIn('waiting/'), ...this.#jobsIn('blocked/')]) {
      const { job } = this.#tentative.get(back.rank) ?? {};
      if (job?.attempts === back.attempts && job.snoozes === back.snoozes)
        this.#tentative.delete(back.rank);
    }
  }

  #ofRules() {
    return this.#valueOf(rulesKeyOf(queueName))?.isPaused && 'in a pause';
  }

  /** Checks a claim's order. On etcd, other workers may have reserved the earlier jobs. */
  #ofOrder(job) {
    const { clients, history } = this.#run;
    if (clients.isEtcd && this.#keysIn('meta/worker/').length > 1) return;
    const { isAhead } = orderOf(history);
    // On etcd, a claim reads its jobs before it commits.
    const readAt = clients.isEtcd ? this.#claimedAt.get(job.section) : Infinity;
    const waiting = this.#jobsIn('waiting/').filter((one) => one.revision <= readAt);
    const first = waiting.find((one) =>
      one.group ? one.priority > job.priority : isAhead(one, job),
    );
    return first ? `before ${first.token}` : this.#ofFairness(job, waiting);
  }

  #ofFairness({ group, priority }, waiting) {
    const row = this.#row.filter(
      (one) => one.group === group && one.priority === priority && !one.isLate,
    );
    if (!group || new Set(row.map(({ token }) => token)).size < 3) return;
    const passed = waiting.find(
      (one) => !one.group && one.priority === priority && one.revision < row[0].revision,
    );
    return passed && `as the third of its group in a row, while ${passed.token} waits`;
  }

  /**
   * Checks a claim's priority against the jobs that were stored before the worker's previous claim.
   */
  #ofUrgency({ section, priority }) {
    if (this.#run.history.round.hasFaults) return;
    const blocked = this.#jobsIn('blocked/');
    const urgent = blocked.find(
      (one) =>
        one.priority > priority &&
        this.#changedAt.get(one.group) <= this.#claimedAt.get(section) &&
        !this.#entries.has(`${prefix}busy/${one.group}`) &&
        one === blocked.find(({ group }) => group === one.group) &&
        !blocked.some((heir) => heir.section === 'next' && heir.group === one.group),
    );
    return urgent && `before the urgent ${urgent.token}, whose group is free`;
  }

  #valueOf(key: string) {
    const entry = this.#entries.get(key);
    return entry && this.#records.fromValue(entry.value);
  }

  #keysIn(path: string): string[] {
    return [...this.#entries.keys()].filter((key) => key.startsWith(prefix + path)).sort();
  }

  #jobsIn(path: string) {
    return this.#keysIn(path).map((key) => {
      const entry = this.#entries.get(key);
      entry.job ??= this.#jobOf(entry);
      return entry.job;
    });
  }

  #jobOf({ key, revision }) {
    const { rank, section } = locationOf(key.slice(prefix.length));
    const record = this.#valueOf(key);
    const { token } = identityOf({ ...record, data: this.#records.unpack(record.data) });
    // A delayed or retried job keeps its original place.
    const isLate = record.dueAt !== undefined;
    return {
      token,
      rank,
      section,
      revision,
      attempts: record.attempts ?? 0,
      snoozes: record.snoozes,
      isLate,
      group: groupIn(rank),
      priority: priorityIn(rank),
    };
  }
}
