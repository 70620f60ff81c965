/**
 * Observes the store calls that clients on this thread make, so that the dashboard can show recent
 * calls and latency percentiles. `CallWatch` subscribes to the diagnostics channel `balsa:call` and
 * buffers what it sees until the dashboard's recorder collects it.
 *
 * Reads that are served directly from shared memory are not published on the channel.
 */
import { tracingChannel } from 'node:diagnostics_channel';
import { isRaftError } from '../../base/errors.ts';
import { describe } from '../../base/options/options.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { CallEvent, LoadEvent } from '../recording/recording.ts';

/** The channel's message for a call. The same object is published when it starts and ends. */
interface Call {
  readonly operation: string;
  readonly key?: string;
  readonly result?: unknown;
  readonly error?: unknown;
}

/** The maximum number of calls listed individually per poll. The rest count only in statistics. */
const shownMax = 10;
/** The number of latency samples kept per measurement. Beyond that, old ones are overwritten. */
const latenciesMax = 4_096;
const lineLengthMax = 80;

interface CompletedCall {
  readonly call: Call;
  readonly begunMs: number;
  readonly endedMs: number;
}

const channel = tracingChannel<Call, Call>('balsa:call');

let ignoreDepth = 0;

/**
 * Marks a period in which the dashboard itself reads the store. All reads that start before the
 * returned handle is disposed are ignored.
 */
export function ignoreReads(): Disposable {
  ignoreDepth += 1;
  return {
    [Symbol.dispose]: () => {
      ignoreDepth -= 1;
    },
  };
}

export class CallWatch implements Disposable {
  readonly #begun = new WeakMap<Call, number>();
  #latencies: number[] = [];
  #count = 0;
  #ended: CompletedCall[] = [];

  constructor() {
    channel.start.subscribe(this.#start);
    channel.asyncEnd.subscribe(this.#end);
  }

  [Symbol.dispose](): void {
    channel.start.unsubscribe(this.#start);
    channel.asyncEnd.unsubscribe(this.#end);
  }

  /**
   * Returns up to `shownMax` calls that completed since the last `take`, with times relative to
   * `startedMs`.
   */
  take(startedMs: number): (CallEvent & { readonly at: number })[] {
    const ended = this.#ended;
    this.#ended = [];
    return ended.map(({ call, begunMs, endedMs }) => ({
      kind: 'call',
      at: endedMs - startedMs,
      client: 'application',
      text: textOf(call),
      begunAt: begunMs - startedMs,
      outcome: outcomeOf(call),
    }));
  }

  /** Returns the latency percentiles of the calls that completed since the last `takeLatency`. */
  takeLatency(): Pick<LoadEvent, 'p50Ms' | 'p99Ms'> {
    const sorted = this.#latencies.sort((a, b) => a - b);
    this.#latencies = [];
    this.#count = 0;
    const at = (share: number): number | null => sorted[Math.floor(share * sorted.length)] ?? null;
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  readonly #start = (message: unknown): void => {
    const call = message as Call;
    if (ignoreDepth === 0 || !reads.has(call.operation)) this.#begun.set(call, systemClock.nowMs());
  };

  readonly #end = (message: unknown): void => {
    const call = message as Call;
    const begunMs = this.#begun.get(call);
    // The call started before we subscribed, or was ignored as one of the dashboard's own reads.
    if (begunMs === undefined) return;
    const endedMs = systemClock.nowMs();
    const position = this.#count % latenciesMax;
    this.#latencies[position] = endedMs - begunMs;
    this.#count += 1;
    if (this.#ended.length < shownMax) this.#ended.push({ call, begunMs, endedMs });
  };
}

function textOf({ operation, key, result, error }: Call): string {
  const what = key === undefined ? operation : `${operation} ${key}`;
  const text = `${what}${endOf({ operation, result, error })}`;
  return text.length <= lineLengthMax ? text : `${text.slice(0, lineLengthMax - 1)}…`;
}

function endOf({ operation, result, error }: Call): string {
  if (error === undefined) return operation === 'get' ? `: ${describe(result)}` : '';
  return isRaftError(error) ? `: ${error.code}` : ': failed';
}

/**
 * Classifies a call as Jepsen does, where `info` means that it may or may not have taken effect. A
 * read that throws is always `fail`, because it has no effect.
 */
function outcomeOf({ operation, result, error }: Call): CallEvent['outcome'] {
  if (error === undefined) {
    const hasFailed = (result as { readonly succeeded?: boolean } | undefined)?.succeeded === false;
    return hasFailed ? 'fail' : 'ok';
  }
  const hadNoEffect =
    reads.has(operation) || (isRaftError(error) && error.details.outcome === 'rejected');
  return hadNoEffect ? 'fail' : 'info';
}

const reads: ReadonlySet<string> = new Set(['get', 'getMany', 'page', 'changes', 'query']);
