/**
 * The dashboard's demo clients. Three clients continuously read and write, so that the page has
 * traffic to show. Their operations are recorded, and on request the last minute of that history is
 * checked for linearizability.
 *
 * The clients use their own uniquely named keys and delete them afterwards, so they can run against
 * a cluster that holds real data.
 */

import type { Store } from '../../api/store.ts';
import { systemClock, wallClockMs } from '../../base/time/clock.ts';
import type { HistoryEvent } from '../check/event.ts';
import { checkHistory, type KeyResult } from '../check/history-check.ts';
import { fullLabelOf } from '../check/label.ts';
import { compareTimes, operationsOf } from '../check/operation.ts';
import { HistoryRecorder } from '../faults/recorder.ts';
import type { VerdictEvent } from '../recording/recording.ts';
import type { LiveStore } from './live-cluster.ts';

const clientsCount = 3;
/** A key that has been unused for this long is deleted, and its history is discarded. */
const retentionMs = 60_000;
const checkTimeoutMs = 20_000;

/** All recorded events for one key, and when the key was last used. */
interface KeyHistory {
  readonly events: HistoryEvent[];
  usedMs: number;
}

export interface CheckResult extends Omit<VerdictEvent, 'kind' | 'since'> {
  /** When the checked part of the history began, on the system clock. */
  readonly sinceMs: number;
}

export class DemoClients implements AsyncDisposable {
  readonly #cluster: LiveStore;
  readonly #onChange: (areRunning: boolean) => void;
  readonly #startedMs: number = systemClock.nowMs();
  /** Appended to every key to avoid collisions, even with an earlier dashboard of this cluster. */
  readonly #suffix = `~${wallClockMs().toString(36)}`;
  readonly #histories = new Map<string, KeyHistory>();
  #ending: AbortController | undefined;
  #runs = 0;
  readonly #running = new Set<Promise<void>>();

  /** `onChange` is called whenever the clients start or stop. */
  constructor(cluster: LiveStore, onChange: (areRunning: boolean) => void) {
    this.#cluster = cluster;
    this.#onChange = onChange;
  }

  start(): void {
    if (this.#ending !== undefined) return;
    this.#ending = new AbortController();
    // The checker assumes an initially empty store, so each run uses new keys.
    this.#runs += 1;
    // A run fails only because of a bug, in a codec for example. That must not crash the
    // application.
    const run = this.#run(this.#runs, this.#ending.signal).catch(() => this.stop());
    this.#running.add(run);
    void run.then(() => this.#running.delete(run));
    this.#onChange(true);
  }

  /** Stops issuing calls. Calls in flight still complete. */
  stop(): void {
    if (this.#ending === undefined) return;
    this.#ending.abort();
    this.#ending = undefined;
    this.#onChange(false);
  }

  /**
   * Checks the history of the keys used in the last minute for linearizability. Resolves to
   * `undefined` if there are no such keys.
   */
  async check(signal: AbortSignal): Promise<CheckResult | undefined> {
    this.#dropIdleKeys();
    const events = [...this.#histories.values()].flatMap((history) => history.events);
    events.sort((a, b) => compareTimes(a.time, b.time));
    const [first] = events;
    if (first === undefined) return undefined;
    const operations = operationsOf(events);
    const options = { signal, timeoutMs: checkTimeoutMs };
    const { verdict, keys, reason } = await checkHistory(operations, options);
    return {
      verdict,
      sinceMs: this.#startedMs + Number(first.time) / 1e6,
      operations: operations.length,
      reason: reason ?? reasonOf(keys.find((key) => key.verdict === verdict)),
    };
  }

  /** Stops the clients, waits for their last calls, and deletes their keys. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    await Promise.all([...this.#running]);
    const keys = [...this.#histories.keys()];
    this.#histories.clear();
    await Promise.all(keys.map((key) => this.#delete(key)));
  }

  /** Deletes a key if possible. The key remains if the cluster is closed or has no leader. */
  async #delete(key: string): Promise<void> {
    try {
      await this.#cluster.delete(key);
    } catch {
      // Cleanup is best effort.
    }
  }

  async #run(run: number, signal: AbortSignal): Promise<void> {
    // The workload names its keys r0, r1, …, which would mean nothing to someone reading a log.
    const keyOf = (key: string): string => `demo-${key.slice(1)}${this.#suffix}${run}`;
    const shiftNs = Math.round((systemClock.nowMs() - this.#startedMs) * 1e6);
    const recorder = new HistoryRecorder({
      stores: Array.from({ length: clientsCount }, () => renamed(this.#cluster, keyOf)),
      workload: 'register',
      seed: run,
      clock: systemClock,
      endMs: Number.POSITIVE_INFINITY,
      signal,
      onEvent: (event) => {
        const process = event.process + run * processesMax;
        const time = Number(event.time) + shiftNs;
        this.#record({ ...event, key: keyOf(event.key), process, time });
      },
    });
    await recorder.run();
  }

  #record(event: HistoryEvent): void {
    const usedMs = systemClock.nowMs();
    const history = this.#histories.get(event.key);
    if (history === undefined) {
      this.#histories.set(event.key, { events: [event], usedMs });
      // The workload moves to a new key every few hundred calls, so clean up old keys now.
      this.#dropIdleKeys();
    } else {
      history.events.push(event);
      history.usedMs = usedMs;
    }
  }

  #dropIdleKeys(): void {
    const sinceMs = systemClock.nowMs() - retentionMs;
    for (const [key, { usedMs }] of this.#histories) {
      if (usedMs >= sinceMs) continue;
      this.#histories.delete(key);
      void this.#delete(key);
    }
  }
}

/** The spacing of process numbers between runs. No run has this many processes. */
const processesMax = 1_000_000_000;

/** Wraps a store so that every key is mapped through `keyOf`. */
function renamed(store: LiveStore, keyOf: (key: string) => string): Store {
  const keyed: Pick<Store, 'get' | 'set' | 'delete'> = {
    get: (key, options) => store.get(keyOf(String(key)), options),
    set: (key, value, options) => store.set(keyOf(String(key)), value, options),
    delete: (key, options) => store.delete(keyOf(String(key)), options),
  };
  // The workload uses only these three methods.
  return keyed as Store;
}

function reasonOf(key: KeyResult | undefined): string {
  if (key === undefined || key.verdict === 'linearizable') return '';
  if (key.verdict === 'unknown') return 'the checker ran out of time or memory';
  const [culprit] = key.stuck;
  const what = culprit === undefined ? '' : `no valid order includes '${fullLabelOf(culprit)}'`;
  return [what, key.reason ?? ''].filter((part) => part !== '').join(': ');
}
