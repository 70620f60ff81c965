/**
 * What the clients of this thread do, from the diagnostics channel `balsa:call`. Reads of shared
 * memory are not on it.
 */
import { tracingChannel } from 'node:diagnostics_channel';
import { isRaftError } from '../../base/errors.js';
import { describe } from '../../base/options/options.js';
import { systemClock } from '../../base/time/clock.js';
import type { CallEvent, LoadEvent } from '../recording/recording.js';

/** What the channel tells of a call. The same object comes at its beginning and at its end. */
interface Call {
  readonly operation: string;
  readonly key?: string;
  readonly result?: unknown;
  readonly error?: unknown;
}

/** So many calls of one look are told one by one. The others count in the load. */
const shownMax = 10;
/** Latencies that are kept for one measure. A busy client has more, and then some are left out. */
const latenciesMax = 4_096;
const lineLengthMax = 80;

interface Ended {
  readonly call: Call;
  readonly begunMs: number;
  readonly endedMs: number;
}

const channel = tracingChannel<Call, Call>('balsa:call');

let ownReaders = 0;

/** The page reads the store until this is disposed. No read is watched in that time. */
export function ownReads(): Disposable {
  ownReaders += 1;
  return {
    [Symbol.dispose]: () => {
      ownReaders -= 1;
    },
  };
}

export class CallWatch implements Disposable {
  readonly #begun = new WeakMap<Call, number>();
  #latencies: number[] = [];
  #count = 0;
  #ended: Ended[] = [];

  constructor() {
    channel.start.subscribe(this.#start);
    channel.asyncEnd.subscribe(this.#end);
  }

  [Symbol.dispose](): void {
    channel.start.unsubscribe(this.#start);
    channel.asyncEnd.unsubscribe(this.#end);
  }

  /** The calls that have ended since the last time, at most a few of them. */
  take(startedMs: number): (CallEvent & { readonly at: number })[] {
    const ended = this.#ended;
    this.#ended = [];
    return ended.map(({ call, begunMs, endedMs }) => ({
      kind: 'call',
      at: endedMs - startedMs,
      client: 'program',
      text: textOf(call),
      begunAt: begunMs - startedMs,
      outcome: outcomeOf(call),
    }));
  }

  /** Of the calls that have ended since the last time. */
  takeLatency(): Pick<LoadEvent, 'p50Ms' | 'p99Ms'> {
    const sorted = this.#latencies.sort((a, b) => a - b);
    this.#latencies = [];
    this.#count = 0;
    const at = (share: number): number | null => sorted[Math.floor(share * sorted.length)] ?? null;
    return { p50Ms: at(0.5), p99Ms: at(0.99) };
  }

  readonly #start = (message: unknown): void => {
    const call = message as Call;
    if (ownReaders === 0 || !reads.has(call.operation)) this.#begun.set(call, systemClock.nowMs());
  };

  readonly #end = (message: unknown): void => {
    const call = message as Call;
    const begunMs = this.#begun.get(call);
    // It began before anybody watched.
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

/** `info`: nobody knows whether it was done. A read has done nothing in any case. */
function outcomeOf({ operation, result, error }: Call): CallEvent['outcome'] {
  if (error === undefined) {
    const hasFailed = (result as { readonly succeeded?: boolean } | undefined)?.succeeded === false;
    return hasFailed ? 'fail' : 'ok';
  }
  const isSure =
    reads.has(operation) || (isRaftError(error) && error.details.outcome === 'rejected');
  return isSure ? 'fail' : 'info';
}

const reads: ReadonlySet<string> = new Set(['get', 'getMany', 'page', 'changes', 'query']);
