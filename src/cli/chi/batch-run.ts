/** Runs the scripts of a folder many times, in the threads of a pool, and judges each run. */
import { existsSync } from 'node:fs';
import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { Piscina } from 'piscina';
import { RaftError } from '../../base/errors.js';
import { systemClock } from '../../base/time/clock.js';
import { builtFile, poolOptions } from '../../built-file.js';
import type { BatchRun, BatchTask } from '../../lab/chistributed/batch-task.js';
import { type Departure, Expectation } from '../../lab/chistributed/expectation.js';
import { mistakeText } from '../../lab/chistributed/mistake.js';
import { firstDifference, lookalikeIn } from '../../lab/text/typography.js';
import { readInput } from '../input-file.js';
import { writeFor } from '../output-file.js';

/** A script of the folder, with what stands beside it. */
export interface BatchScript {
  /** Without its `.chi`. */
  readonly name: string;
  readonly path: string;
  /** The configuration file, if there is one. */
  readonly configuration: string | undefined;
  readonly expectation: Expectation | undefined;
}

/** One run, judged. */
export interface CheckedRun {
  readonly script: BatchScript;
  /** From 1, for each script. */
  readonly number: number;
  readonly durationMs: number;
  /** Why it failed; `undefined` when it passed. */
  readonly failure: string | undefined;
  /** Absent when the thread ended before the run did. */
  readonly run: BatchRun | undefined;
}

/** The flags of `balsa chi batch` that say how scripts are run. */
export interface RunFlags {
  readonly repeat: number;
  readonly parallel: number;
  /** The limit of one run, in s. */
  readonly timeout: number;
  /** Seeds run 1 of every script; run n has this plus n - 1. */
  readonly seed: number | undefined;
  readonly virtualTime: boolean;
  /** The folder where transcripts are stored. It has to be there. */
  readonly transcripts: string | undefined;
}

const worker = builtFile('workers/run-script.js');

/**
 * A thread that does not end in time gets this much more. A busy machine takes long to load the
 * code, and that does not count as time of the run.
 */
const graceMs = 60_000;

/**
 * The scripts of a folder in the order of their names. The configuration of `NAME.chi` is
 * `NAME.conf`, else `chistributed.conf` in the folder; its expectation is `NAME.expected`.
 *
 * Rejects with `RAFT_INVALID_SCRIPT` for a folder that cannot be read or has no scripts, and for
 * an expectation that is not one.
 */
export async function findScripts(folder: string): Promise<BatchScript[]> {
  const files = await readdir(folder).catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === 'ENOENT' ? 'does not exist' : `cannot be read (${cause.code})`;
    throw new RaftError('RAFT_INVALID_SCRIPT', `the folder ${folder} ${why}`, { cause });
  });
  const names = files.filter((file) => file.endsWith('.chi')).map((file) => file.slice(0, -4));
  if (names.length === 0) {
    throw new RaftError('RAFT_INVALID_SCRIPT', `there are no scripts (*.chi) in ${folder}`);
  }
  // Its script would pass whatever it prints.
  const orphan = files.find((file) => {
    const isMeant = /\.expected(?:\.txt)?$/i.test(file);
    return isMeant && !names.some((name) => file === `${name}.expected`);
  });
  const bare = names.find((name) => !files.includes(`${name}.expected`));
  if (orphan !== undefined && bare !== undefined) {
    const text = `${join(folder, orphan)} belongs to no script, and ${bare}.chi has no expectation`;
    throw new RaftError('RAFT_INVALID_SCRIPT', `${text}; expected the name ${bare}.expected`);
  }
  return Promise.all(names.sort().map((name) => findScript(folder, name)));
}

async function findScript(folder: string, name: string): Promise<BatchScript> {
  const beside = (file: string): string | undefined => {
    const path = join(folder, file);
    return existsSync(path) ? path : undefined;
  };
  const expected = beside(`${name}.expected`);
  return {
    name,
    path: join(folder, `${name}.chi`),
    configuration: beside(`${name}.conf`) ?? beside('chistributed.conf'),
    expectation: expected === undefined ? undefined : await readExpectation(expected),
  };
}

async function readExpectation(path: string): Promise<Expectation> {
  const text = await readInput(path).catch((cause: Error) => {
    throw new RaftError('RAFT_INVALID_SCRIPT', `${path}: ${cause.message}`, { cause });
  });
  return new Expectation(text, path);
}

/** Resolves when all runs are done, or the signal has ended them; in no particular order. */
export async function runBatch(
  scripts: readonly BatchScript[],
  flags: RunFlags,
  signal: AbortSignal,
  onRun: (run: CheckedRun) => void,
): Promise<CheckedRun[]> {
  const { repeat, parallel, transcripts, virtualTime } = flags;
  // All scripts once, then all of them again, so that a script that always fails is seen early.
  const waiting = Array.from({ length: repeat }, (_, at) =>
    scripts.map((script) => ({ script, number: at + 1 })),
  ).flat();
  const checkedRuns: CheckedRun[] = [];
  const lane = async (): Promise<void> => {
    await using thread = new RunThread(virtualTime ? virtualRunsPerThread : 1);
    for (let next = waiting.shift(); next && !signal.aborted; next = waiting.shift()) {
      const run = await runOnce(next, flags, thread, signal);
      if (signal.aborted) return;
      if (transcripts !== undefined) await store(transcripts, run, repeat);
      checkedRuns.push(run);
      onRun(run);
    }
  };
  await Promise.all(Array.from({ length: parallel }, lane));
  return checkedRuns;
}

/** A thread takes several times as long to get ready as a run in virtual time takes. */
const virtualRunsPerThread = 100;

/**
 * A thread that is replaced after a number of runs. With a live cluster each run needs a new one:
 * the garbage collector does not count the shared memory of a cluster, so a thread that lives on
 * would hold more and more of it. A simulated cluster gives its memory back.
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
      ...poolOptions(worker),
      minThreads: 1,
      maxThreads: 1,
      // A thread that waits for work must still hear of the threads of its nodes.
      atomics: 'disabled',
    });
    this.#runs += 1;
    let isSound = false;
    try {
      const run = await this.#pool.run(task, { signal });
      isSound = run.ended !== 'interrupted';
      return run;
    } finally {
      if (!isSound || this.#runs >= this.#runsMax) await this[Symbol.asyncDispose]();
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
  // Under virtual time runs differ by nothing but their seeds.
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
    const failure = outer.aborted ? overTime(limitMs) : `the thread of the run ended: ${reason}`;
    return { script, number, durationMs, run: undefined, failure };
  }
}

function failureOf(run: BatchRun, script: BatchScript, limitMs: number): string | undefined {
  if (run.ended === 'interrupted') return overTime(limitMs);
  if (run.ended === 'node-crashed') return 'a node crashed while it started';
  if (run.exitCode !== 0) return `exit code ${run.exitCode}: ${(run.stdout + run.stderr).trim()}`;
  const departure = script.expectation?.departure(run.stdout);
  if (departure !== undefined) return departureText(departure);
  const mistake = run.mistakes.find(({ isInOutput }) => !(isInOutput && script.expectation));
  return mistake && mistakeText(mistake);
}

function departureText({ line, expected, found }: Departure): string {
  const quoted = (text: string): string => `'${text}'`;
  const wanted = expected.length === 0 ? 'the end' : expected.map(quoted).join(' or ');
  const seen = found === undefined ? 'the end' : quoted(found);
  const cause = found && causeOf(expected, found);
  return `line ${line} is ${seen}; expected ${wanted}${cause ? ` (${cause})` : ''}`;
}

/** Why lines differ that look alike. */
function causeOf(expected: readonly string[], found: string): string | undefined {
  const isAlike = (bare: (text: string) => string): boolean =>
    expected.map(bare).includes(bare(found));
  if (isAlike((text) => text.replace(/\s/g, ''))) return 'only the white space differs';
  if (isAlike((text) => text.normalize())) return 'accents are stored in another form of Unicode';
  if (isAlike(stripVTControlCharacters)) return 'only codes for colours differ';
  const lookalike = lookalikeIn(expected.join(' '));
  if (lookalike) return `that has ${lookalike}`;
  const visible = (text: string): string => text.replace(/\p{Default_Ignorable_Code_Point}/gu, '');
  const alike = expected.find((text) => visible(text) === visible(found));
  return alike && `they ${firstDifference(found, alike)}`;
}

function overTime(limitMs: number): string {
  return `did not finish within ${limitMs / 1_000} s`;
}

/** `NAME.7.out`, and `NAME.7.err` where something went to standard error. */
async function store(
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
