/**
 * Loads a user's state machine in a new worker thread, as a real node does, and replays recorded
 * commands there. `fresh-module.ts` compares what such threads report.
 *
 * Two instances apply the commands in turn, while a third stays idle. If the two disagree or the
 * idle one changes, the instances may share state. Further instances then apply the commands with
 * `context.nowMs` moved to other hours, weekdays and seasons, to expose code that depends on the
 * time zone only at certain times.
 */
import { serialize } from 'node:v8';
import { type Inheritance, loaderPackages } from '../../../actor/supervisor/preloads.ts';
import { runTrial } from '../../../actor/supervisor/trial-thread.ts';
import type { MachineFunction } from '../../../protocol/synchronous.ts';
import { decode } from './compare.ts';
import { dayMs } from './environment.ts';
import type { Command } from './history.ts';
import { inputsProgram, type ThreadInput } from './thread-inputs.ts';

const timeoutMs = 30_000;

/**
 * Settings for the runs with a shifted `context.nowMs`. `stepMs` is chosen so that the runs cover
 * every hour of the day and every weekday within a year. Once all runs together have applied
 * `commands`, the remaining runs apply only the first `shortRun` commands.
 *
 * The last two fields limit the bytes of results and snapshots, and the real time of all runs. The
 * time limit is generous, because a busy computer that reaches it checks fewer dates, and can miss
 * a bug.
 */
const moved = {
  runs: 24,
  stepMs: 15 * dayMs + 7 * 3_600_000,
  commands: 4_096,
  shortRun: 128,
  bytes: 2 ** 23,
  ms: 10_000,
} as const;

/** What all threads of one check have in common. */
export interface ThreadPlan {
  readonly url: string;
  readonly inheritance: Inheritance;
  readonly signal: AbortSignal | undefined;
  /** The seed of the random numbers, from 1 to 2 ** 31 - 2. */
  readonly seed: number;
  readonly commands: readonly Command[];
  /** The positions of the commands after which the first run takes a snapshot. */
  readonly snapshotsAt: readonly number[];
  readonly queries: readonly Buffer[];
}

/** What one thread does differently. */
export interface Variation {
  readonly inputs: readonly ThreadInput[];
  /** If set, the thread lists the uses of these inputs, and varies only this many of them. */
  readonly usesMax?: number;
}

/** A serialized result or a snapshot, or the message of the error that the call threw. */
export type Sent = Uint8Array | string;

/** What one instance returned. */
export interface Run {
  /** The amount that was added to `context.nowMs`. */
  readonly movedMs: number;
  readonly results: readonly Sent[];
  /** The snapshots, by the position of the preceding command. */
  readonly snapshots: readonly (Sent | undefined)[];
  /** The results of the queries after the last command. Only in the first two runs. */
  readonly responses: readonly Sent[];
  /**
   * The snapshot of another instance that restored the last one. Set only if `movedMs` is not 0.
   */
  readonly restored?: Sent;
}

/** A place where an input is used. `caller` is absent while the module loads. */
export interface ThreadUse {
  readonly input: ThreadInput;
  readonly caller: MachineFunction | undefined;
  readonly stack: string;
}

export interface Seen {
  /** The idle instance's query results: twice at the start, and once after the first run. */
  readonly idle: readonly (readonly Sent[])[];
  readonly runs: readonly Run[];
  /** The varied uses, in the order in which each first occurred. */
  readonly uses: readonly ThreadUse[];
  /** The message of the error, if loading the module or creating an instance threw. */
  readonly failure?: string;
}

/**
 * The worker's code, which computes a `Seen` from `input`. It is a string so that no compiler or
 * bundler transforms it. The `sourceURL` keeps its frames out of error messages.
 */
const program = String.raw`
  //# sourceURL=node:balsa/machine-check
  const { serialize, deserialize } = await import('node:v8');
  const read = () => deserialize(Buffer.from(input));
  const { url, seed, inputs, usesMax, snapshotsAt, loaders, moved, commands } = read();
  const realNow = Date.now;
  const lastMs = commands.at(-1).nowMs;
  let clockMs = lastMs;
  let caller;
  process.stdout.write = process.stderr.write = () => true;

  const uses = new Map();
  const isVaried = (input) => {
    if (!inputs.includes(input)) return false;
    if (usesMax === undefined && caller !== undefined) return true;
    Error.stackTraceLimit = 100;
    // Applying source maps to every trace would take milliseconds each.
    const { prepareStackTrace } = Error;
    Error.prepareStackTrace = (_, calls) => calls.map((call) => '\n    at ' + call).join('');
    const stack = new Error().stack;
    Error.prepareStackTrace = prepareStackTrace;
    // A module loader may use the clock to expire its cache on disk.
    const [frame = ''] = /(?<=\n) +at (?!.*node:).*:\d+/.exec(stack.replaceAll('\\', '/')) ?? [];
    if (loaders.some((name) => frame.includes('/node_modules/' + name + '/'))) return false;
    const key = input + caller + stack.replace(/\n.*node:.*/g, '');
    if (uses.size < (usesMax ?? Infinity) && !uses.has(key))
      uses.set(key, { input, caller, stack: String(new Error().stack) });
    return uses.has(key);
  };
  ${inputsProgram}

  let bytes = 0;
  const messageOf = (error) => String(error?.message ?? error);
  const call = (name, work) => {
    caller = name;
    try {
      const sent = work();
      bytes += sent.length;
      return sent;
    } catch (error) {
      return messageOf(error);
    }
  };
  const encode = (value) => {
    try { return serialize(value); } catch { return serialize('what cannot be sent'); }
  };
  const snapshotOf = (machine) => call('snapshot', () => {
    const pieces = machine.snapshot();
    return Buffer.concat(Array.from(ArrayBuffer.isView(pieces) ? [pieces] : pieces, (one) => Buffer.from(one)));
  });
  const ask = (machine) => {
    const outside = next;
    const responses = read().queries.map((one) => {
      next = sequence();
      return call('query', () => encode(machine.query(one)));
    });
    next = outside;
    return responses;
  };
  let factory;
  const create = () => ((caller = 'createStateMachine'), factory());
  const runs = [];
  const run = (movedMs) => {
    clockMs = lastMs + movedMs;
    const machine = create();
    const snapshots = [];
    const isShort = movedMs !== 0 && runs.length * commands.length > moved.commands;
    const replayed = read().commands.slice(0, isShort ? moved.shortRun : Infinity);
    const results = replayed.map(({ value, index, nowMs, version, draws }, at) => {
      const further = sequence();
      const context = { nowMs: nowMs + movedMs, version };
      Object.defineProperty(context, 'random', { value: () => draws.shift() ?? further() });
      const result = call('apply', () => encode(machine.apply(value, index, context)));
      const isWanted = runs.length === 0 && bytes < moved.bytes && snapshotsAt.includes(at);
      if (isWanted || at === replayed.length - 1) snapshots[at] = snapshotOf(machine);
      return result;
    });
    if (movedMs === 0) return runs.push({ movedMs, results, snapshots, responses: ask(machine) });
    const other = create();
    const restored = call('restore', () => {
      other.restore(Buffer.from(snapshots.at(-1)), replayed.at(-1).version || undefined);
      return snapshotOf(other);
    });
    return runs.push({ movedMs, results, snapshots, responses: [], restored });
  };

  const idle = [];
  let failure;
  try {
    const module = await import(url);
    factory = module.createStateMachine ?? module.default.createStateMachine;
    const startMs = realNow();
    const witness = create();
    idle.push(ask(witness), ask(witness));
    run(0);
    idle.push(ask(witness));
    run(0);
    for (let step = 1; step <= moved.runs; step += 1) {
      run(step * moved.stepMs);
      if (bytes > moved.bytes || realNow() - startMs > moved.ms) break;
    }
  } catch (error) {
    failure = messageOf(error);
  }
  return { idle, runs, uses: [...uses.values()], failure };`;

/** Runs one thread. Rejects if it cannot start, exits or times out, or if the signal is aborted. */
export async function observe(plan: ThreadPlan, variation: Variation): Promise<Seen> {
  const { inheritance, signal, commands, queries, ...rest } = plan;
  const input = serialize({
    ...{ ...rest, ...variation, moved, loaders: loaderPackages },
    commands: commands.map(({ bytes, response: _, ...others }) => ({
      ...others,
      value: decode(bytes),
    })),
    queries: queries.map(decode),
  });
  return (await runTrial(program, { inheritance, timeoutMs, signal, input })) as Seen;
}
