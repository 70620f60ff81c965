/**
 * `balsa bench pauses` measures how long a large state blocks a node's thread in a single
 * synchronous step.
 *
 * The steps are applying a log entry, starting a snapshot, producing or restoring one piece of a
 * snapshot, and finishing a restore. While such a step runs, the node cannot handle messages. The
 * benchmark drives the state machine directly, without Raft, disk or worker threads.
 */
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../src/base/errors.ts';
import { ms } from '../src/base/format/figures.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { Prng } from '../src/base/prng.ts';
import { systemClock } from '../src/base/time/clock.ts';
import { BatchWriter } from '../src/protocol/batch-writer.ts';
import { StateMachine } from '../src/state-machine/state-machine.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';

const setsPerEntry = 1_000;

export const pauses: Benchmark = benchmark({
  name: 'pauses',
  summary: 'measure how long a large state blocks a node',
  question: 'How long does a large state block its node in a single step?',
  method:
    'This benchmark fills a state machine with keys that have 100-byte values. Each round ' +
    'then takes a snapshot piece by piece while more sets are applied, and restores it into a ' +
    'second state machine. The benchmark times every step that a node cannot interrupt. Each ' +
    'row comes from the round in which that kind of step had the lowest maximum, so different ' +
    'rows may come from different rounds. The state machine is filled only once, so the first ' +
    'row does not depend on `--rounds`.',
  options: {
    keys: { ...settings.keys, default: 1_000_000 },
    rounds: setting(
      'number of snapshots to take and restore',
      integer({ min: 1, max: 100, default: 3 }),
    ),
  },
  examples: { '1,000,000 keys': '' },
  tiny: '--keys 10000 --rounds 1',
  run: async ({ keys, rounds }, { seed, signal, reportProgress }) => {
    const store = new FilledStore();
    const times = new StepTimes();
    const prng = new Prng(seed);
    const yieldToEventLoop = (): Promise<void> =>
      setImmediate().then(() => signal.throwIfAborted());
    for (let first = 0; first < keys; first += setsPerEntry) {
      times.measure(
        '1,000 sets of new keys',
        store.entry((at) => (first + at) % keys),
      );
      await yieldToEventLoop();
    }
    for (; times.round < rounds; times.round += 1) {
      reportProgress(times.round / rounds, 'taking and restoring a snapshot');
      const copy = new StateMachine();
      const reader = copy.restore();
      const snapshot = times.measure('a snapshot begins', () => store.machine.snapshot());
      for (;;) {
        const piece = times.measure('a piece is made', () => snapshot.next());
        if (piece === undefined) break;
        times.measure('a piece is restored', () => reader.write(piece));
        times.measure(
          '1,000 sets between two pieces',
          store.entry(() => prng.int(0, keys - 1)),
        );
        await yieldToEventLoop();
      }
      snapshot.close();
      times.measure('a restore ends', () => reader.finish());
      if (copy.size !== keys) {
        throw new RaftError(
          'RAFT_BROKEN_INVARIANT',
          `The restored snapshot contains ${copy.size} keys instead of ${keys}.`,
        );
      }
    }
    return { keys, pauses: times.summary() };
  },
  rows: (result) => result.pauses,
  columns: [
    { head: 'step', of: ({ name }) => name },
    { head: 'longest', show: ms, hasRange: true, of: ({ longestMs }) => longestMs },
    { head: 'mean', show: ms, of: ({ meanMs }) => meanMs },
    { head: 'count', of: ({ count }) => count },
  ],
});

/** A standalone state machine, and an encoder for the log entries that fill it. */
class FilledStore {
  readonly machine = new StateMachine();
  readonly #writer = new BatchWriter();
  readonly #bytes = Buffer.alloc(2 ** 20);
  readonly #value = 'v'.repeat(100);
  #index = 0;

  /**
   * Encodes a log entry of `setsPerEntry` writes, and returns a function that applies it. This
   * keeps the encoding out of the measured time.
   */
  entry(keyAt: (at: number) => number): () => void {
    const bytes = this.#bytes;
    this.#writer.reset(bytes);
    for (let at = 0; at < setsPerEntry; at += 1) this.#writer.set(`key${keyAt(at)}`, this.#value);
    const end = this.#writer.finish({ clientId: 0, firstSerial: 0, lowestSerial: 0 });
    this.#index += 1;
    return () => this.machine.apply({ bytes, start: 0, end }, { index: this.#index, term: 1 });
  }
}

/** Collects the durations of each kind of step, per round. */
class StepTimes {
  round = 0;
  /** The statistics for each kind of step, indexed by round. */
  readonly #kinds = new Map<string, { count: number; sumMs: number; longestMs: number }[]>();

  measure<T>(name: string, work: () => T): T {
    const beganMs = systemClock.nowMs();
    const result = work();
    const tookMs = systemClock.nowMs() - beganMs;
    const rounds = this.#kinds.getOrInsert(name, []);
    const { count, sumMs, longestMs } = rounds[this.round] ?? { count: 0, sumMs: 0, longestMs: 0 };
    rounds[this.round] = {
      count: count + 1,
      sumMs: sumMs + tookMs,
      longestMs: Math.max(longestMs, tookMs),
    };
    return result;
  }

  /**
   * Returns the statistics of each kind of step from its least disturbed round, the one with the
   * smallest maximum.
   */
  summary() {
    return Array.from(this.#kinds, ([name, rounds]) => {
      const { count, sumMs, longestMs } = rounds.reduce((best, one) =>
        one.longestMs < best.longestMs ? one : best,
      );
      return { name, longestMs, meanMs: sumMs / count, count };
    });
  }
}
