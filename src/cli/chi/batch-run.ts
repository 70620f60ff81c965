/**
 * The engine of `balsa chi batch`: finds the test scripts in a directory, runs each one repeatedly
 * on worker threads, and checks every run against the script's expected output.
 *
 * The scripts (`.chi`) are in the language of chistributed, a course simulator: they start nodes,
 * read and write keys, and inject faults. A run uses either a real cluster on threads or a
 * simulated one in virtual time.
 */
import { existsSync } from 'node:fs';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { Piscina } from 'piscina';
import { withoutPreloads } from '../../actor/supervisor/preloads.ts';
import { RaftError } from '../../base/errors.ts';
import { systemClock } from '../../base/time/clock.ts';
import { moduleFile, poolOptions } from '../../built-file.ts';
import type { BatchRun, BatchTask } from '../../lab/chistributed/batch-task.ts';
import { Expectation, type Mismatch } from '../../lab/chistributed/expectation.ts';
import { mistakeText } from '../../lab/chistributed/mistake.ts';
import { firstDifference, lookalikeIn } from '../../lab/text/typography.ts';
import { readInput } from '../input-file.ts';
import { writeFor } from '../output-file.ts';

/** A script, with the configuration and expected output found in the same directory. */
export interface BatchScript {
  /** The file name without `.chi`. */
  readonly name: string;
  readonly path: string;
  /** The configuration file, if there is one. */
  readonly configuration: string | undefined;
  readonly expectation: Expectation | undefined;
}

/** One run of a script, and whether it passed. */
export interface CheckedRun {
  readonly script: BatchScript;
  /** The repetition number, counted from 1 for each script. */
  readonly number: number;
  readonly durationMs: number;
  /** Why the run failed, or `undefined` if it passed. */
  readonly failure: string | undefined;
  /**
   * The run's output and exit status, or `undefined` if its thread exited before the run finished.
   */
  readonly run: BatchRun | undefined;
}

/** The flags of `balsa chi batch` that control how scripts are run. */
export interface RunFlags {
  readonly repeat: number;
  readonly parallel: number;
  /** The time limit of one run, in seconds. */
  readonly timeout: number;
  /** The seed of each script's first run. Run n uses `seed + n - 1`. */
  readonly seed: number | undefined;
  readonly virtualTime: boolean;
  /** The directory in which to save each run's output. It must already exist. */
  readonly transcripts: string | undefined;
}

const worker = moduleFile('workers/run-script');

/**
 * Extra time beyond the run's limit before its thread is terminated. A busy machine can be slow to
 * load the code, and that does not count towards the run's own limit.
 */
const graceMs = 60_000;

/**
 * Returns the scripts in a directory, sorted by name. The configuration of `NAME.chi` is
 * `NAME.conf`, or else the directory's `chistributed.conf`. Its expected output is `NAME.expected`.
 *
 * Rejects with `RAFT_INVALID_SCRIPT` if the directory is unreadable or has no scripts, or if an
 * expected-output file is invalid.
 */
export async function findScripts(folder: string): Promise<BatchScript[]> {
  const files = await readdir(folder).catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === 'ENOENT' ? 'does not exist' : `cannot be read (${cause.code})`;
    const message = `The directory ${folder} ${why}. Pass a directory that contains *.chi scripts.`;
    throw new RaftError('RAFT_INVALID_SCRIPT', message, { cause });
  });
  const names = files.filter((file) => file.endsWith('.chi')).map((file) => file.slice(0, -4));
  if (names.length === 0) {
    throw new RaftError('RAFT_INVALID_SCRIPT', `There are no scripts (*.chi) in ${folder}.`);
  }
  // Detect a misnamed `.expected` file, whose script would otherwise pass whatever it prints.
  const orphan = files.find((file) => {
    const isMeant = /\.expected(?:\.txt)?$/i.test(file);
    return isMeant && !names.some((name) => file === `${name}.expected`);
  });
  const bare = names.find((name) => !files.includes(`${name}.expected`));
  if (orphan !== undefined && bare !== undefined) {
    throw new RaftError(
      'RAFT_INVALID_SCRIPT',
      `${join(folder, orphan)} does not match the name of any script, and ${bare}.chi has no ` +
        `expected output. If they belong together, rename the file to ${bare}.expected.`,
    );
  }
  return Promise.all(names.sort().map((name) => findScript(folder, name)));
}

async function findScript(folder: string, name: string): Promise<BatchScript> {
  const findSibling = (file: string): string | undefined => {
    const path = join(folder, file);
    return existsSync(path) ? path : undefined;
  };
  const expected = findSibling(`${name}.expected`);
  return {
    name,
    path: join(folder, `${name}.chi`),
    configuration: findSibling(`${name}.conf`) ?? findSibling('chistributed.conf'),
    expectation: expected === undefined ? undefined : await readExpectation(expected),
  };
}

async function readExpectation(path: string): Promise<Expectation> {
  const text = await readInput(path).catch((cause: Error) => {
    throw new RaftError('RAFT_INVALID_SCRIPT', `Cannot read ${path}: ${cause.message}`, { cause });
  });
  return new Expectation(text, path);
}

/**
 * Runs every script `flags.repeat` times, up to `flags.parallel` at a time, and calls `onRun` after
 * each run. Resolves to the finished runs, in no particular order, when all are done or `signal`
 * aborts.
 */
export async function runBatch(
  scripts: readonly BatchScript[],
  flags: RunFlags,
  signal: AbortSignal,
  onRun: (run: CheckedRun) => void,
): Promise<CheckedRun[]> {
  const { repeat, parallel, transcripts, virtualTime } = flags;
  // Run all scripts once before repeating any, so that a script that always fails shows up early.
  const waiting = Array.from({ length: repeat }, (_, at) =>
    scripts.map((script) => ({ script, number: at + 1 })),
  ).flat();
  const checkedRuns: CheckedRun[] = [];
  const lane = async (): Promise<void> => {
    await using thread = new RunThread(virtualTime ? virtualRunsPerThread : 1);
    for (let next = waiting.shift(); next && !signal.aborted; next = waiting.shift()) {
      const run = await runOnce(next, flags, thread, signal);
      if (signal.aborted) return;
      if (transcripts !== undefined) await saveTranscript(transcripts, run, repeat);
      checkedRuns.push(run);
      onRun(run);
    }
  };
  await Promise.all(Array.from({ length: parallel }, lane));
  return checkedRuns;
}

/** Threads are reused in virtual time, where starting one takes several times as long as a run. */
const virtualRunsPerThread = 100;

/**
 * A worker thread that is replaced after a given number of runs, or after a run that throws or is
 * interrupted. A real cluster needs a new thread for every run: the garbage collector does not
 * account for a cluster's shared memory, so a long-lived thread would accumulate it. A simulated
 * cluster releases its memory.
 */
class RunThread implements AsyncDisposable {
  readonly #runsMax: number;
  #pool: Piscina<BatchTask, BatchRun> | undefined;
  #runs = 0;

  constructor(runsMax: number) {
    this.#runsMax = runsMax;
  }

  async run(task: BatchTask, signal: AbortSignal): Promise<BatchRun> {
    this.#pool ??= new Piscina<BatchTask, BatchRun>({
      ...poolOptions(worker, withoutPreloads()),
      minThreads: 1,
      maxThreads: 1,
      // An idle thread must not block, because it still has to receive events from its node
      // threads.
      atomics: 'disabled',
    });
    this.#runs += 1;
    let isReusable = false;
    try {
      const run = await this.#pool.run(task, { signal });
      isReusable = run.ended !== 'interrupted';
      return run;
    } finally {
      if (!isReusable || this.#runs >= this.#runsMax) await this[Symbol.asyncDispose]();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const pool = this.#pool;
    this.#pool = undefined;
    this.#runs = 0;
    await pool?.destroy();
  }
}

async function runOnce(
  { script, number }: { readonly script: BatchScript; readonly number: number },
  { timeout, virtualTime, seed }: RunFlags,
  thread: RunThread,
  signal: AbortSignal,
): Promise<CheckedRun> {
  const limitMs = timeout * 1_000;
  // In virtual time the seed is the only thing that varies between runs, so always set one.
  const firstSeed = virtualTime ? (seed ?? 0) : seed;
  const task: BatchTask = {
    script: script.path,
    limitMs,
    configuration: script.configuration === undefined ? undefined : { file: script.configuration },
    seed: firstSeed === undefined ? undefined : (firstSeed + number - 1) % 2 ** 32,
    virtualTime,
  };
  const beganMs = systemClock.nowMs();
  const outer = AbortSignal.timeout(limitMs + graceMs);
  try {
    const run = await thread.run(task, AbortSignal.any([signal, outer]));
    const durationMs = systemClock.nowMs() - beganMs;
    return { script, number, durationMs, run, failure: failureOf(run, script, limitMs) };
  } catch (error) {
    const durationMs = systemClock.nowMs() - beganMs;
    const reason = error instanceof Error ? error.message : String(error);
    const failure = outer.aborted ? timeoutText(limitMs) : `The run's thread failed: ${reason}`;
    return { script, number, durationMs, run: undefined, failure };
  }
}

/** Returns why a run failed, or `undefined` if it passed. */
function failureOf(run: BatchRun, script: BatchScript, limitMs: number): string | undefined {
  if (run.ended === 'interrupted') return timeoutText(limitMs);
  if (run.ended === 'node-crashed') return 'A node crashed on startup.';
  if (run.exitCode !== 0) {
    return `The script exited with code ${run.exitCode}: ${(run.stdout + run.stderr).trim()}`;
  }
  const departure = script.expectation?.firstMismatch(run.stdout);
  if (departure !== undefined) return mismatchText(departure);
  const mistake = run.mistakes.find(({ isInOutput }) => !(isInOutput && script.expectation));
  return mistake && mistakeText(mistake);
}

function mismatchText({ line, expected, found }: Mismatch): string {
  const quoted = (text: string): string => `'${text}'`;
  const wanted = expected.length === 0 ? 'no more output' : expected.map(quoted).join(' or ');
  const seen =
    found === undefined
      ? `The output ended before line ${line}`
      : `Line ${line} of the output is ${quoted(found)}`;
  const cause = found && causeOf(expected, found);
  return `${seen}, but ${wanted} was expected.${cause ? ` ${cause}` : ''}`;
}

/** Explains why an output line differs from an expected line that looks the same. */
function causeOf(expected: readonly string[], found: string): string | undefined {
  const isAlike = (bare: (text: string) => string): boolean =>
    expected.map(bare).includes(bare(found));
  if (isAlike((text) => text.replace(/\s/g, ''))) return 'Only the whitespace differs.';
  if (isAlike((text) => text.normalize())) return 'Only the Unicode normalization form differs.';
  if (isAlike(stripVTControlCharacters)) return 'Only the terminal color codes differ.';
  const lookalike = lookalikeIn(expected.join(' '));
  if (lookalike) return `The expected line has ${lookalike}.`;
  const visible = (text: string): string => text.replace(/\p{Default_Ignorable_Code_Point}/gu, '');
  const alike = expected.find((text) => visible(text) === visible(found));
  return alike && `The lines ${firstDifference(found, alike)}.`;
}

function timeoutText(limitMs: number): string {
  return `The script did not finish within ${limitMs / 1_000} s.`;
}

/**
 * Saves a run's standard output as `NAME.7.out`, and its standard error, if any, as `NAME.7.err`.
 */
async function saveTranscript(
  folder: string,
  { script, number, run }: CheckedRun,
  of: number,
): Promise<void> {
  if (run === undefined) return;
  const stem = join(folder, `${script.name}.${String(number).padStart(String(of).length, '0')}`);
  await writeFor('--transcripts', async () => {
    await writeFile(`${stem}.out`, run.stdout);
    if (run.stderr !== '') await writeFile(`${stem}.err`, run.stderr);
  });
}
