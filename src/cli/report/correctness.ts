/**
 * The "Correctness under faults" chapter of `balsa report`. For each kind of fault, it runs
 * `balsa chaos` in a child process, which injects that fault into a live cluster and checks the
 * clients' history for linearizability. The chapter tabulates the verdicts.
 */
import { createReadStream } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { count, counted } from '../../base/format/figures.ts';
import { markup } from '../../base/format/markup.ts';
import { readHistory } from '../../lab/check/history.ts';
import type { NemesisName } from '../../lab/faults/fault-plan.ts';
import { runBalsa } from '../../lab/measure/balsa-process.ts';
import { ScratchDirectory } from '../../lab/measure/scratch-directory.ts';
import { exitCode } from '../command.ts';
import { readFaultsAndLeaders } from '../fault-list.ts';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  prose,
  tableMarkup,
  verdictMarkup,
} from './chapter.ts';

/** The `--nemesis` value of each run. All kinds of membership change share the `member` run. */
type RunName = Exclude<NemesisName, `member-${string}`> | 'member' | 'all';

/** A plain-language description of each fault, for the report's table. */
const faults: Readonly<Record<RunName, string>> = {
  partition: 'The network is partitioned.',
  'one-way': 'Messages get through in one direction only.',
  loss: 'Messages are lost.',
  delay: 'Messages are delayed.',
  duplication: 'Messages are duplicated.',
  reordering: 'Messages are reordered.',
  corruption: 'Messages are corrupted.',
  pause: 'Nodes are paused.',
  crash: 'Nodes crash and stay down for a while.',
  restart: 'Nodes crash and restart immediately.',
  transfer: 'Leadership is transferred to another node.',
  'disk-error': 'Disks report errors.',
  'disk-full': 'Disks are full.',
  'disk-stall': 'Disks are slow.',
  'disk-flip': 'Disks flip bits.',
  'disk-astray': 'Disks write to the wrong place.',
  member: 'Nodes are added, removed and replaced.',
  all: 'All of these, several at a time.',
};

/** The limit on concurrent runs. Each `balsa chaos` process uses about one core. */
const parallelMax = 4;

interface Run {
  readonly name: string;
  readonly verdict: 'good' | 'bad' | 'open';
  readonly operations: number;
  readonly responded: number;
  readonly faults: number;
  /** The output of `balsa chaos`, if the verdict was not "linearizable". */
  readonly problem: string | undefined;
}

export async function correctness(context: ExperimentContext): Promise<Chapter> {
  const { effort, seed, signal, reportProgress, origin } = context;
  using directory = new ScratchDirectory();
  const names = Object.keys(faults);
  const waiting = [...names];
  const runs: Run[] = [];
  const lane = async (): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      reportProgress(runs.length / names.length, `faults: ${name}`);
      runs.push(await runChaos(name, { directory: directory.path, words: wordsOf(name), signal }));
    }
  };
  const wordsOf = (name: string): string[] =>
    `chaos --nemesis ${name} --seconds ${effort.faultSeconds} --seed ${seed}`.split(' ');
  const lanes = Math.min(parallelMax, availableParallelism());
  await Promise.all(Array.from({ length: lanes }, lane));
  runs.sort((one, other) => names.indexOf(one.name) - names.indexOf(other.name));
  const good = runs.filter(({ verdict }) => verdict === 'good').length;
  const amount = counted(
    runs.reduce((sum, run) => sum + run.operations, 0),
    'operation',
  );
  const content = tableMarkup({
    head: ['fault', 'what happens', 'faults', 'operations', 'known outcomes', 'verdict'],
    rows: runs.map((run) => [
      run.name,
      faults[run.name as RunName],
      count(run.faults),
      count(run.operations),
      count(run.responded),
      verdictMarkup(run.verdict, verdictTexts[run.verdict]),
    ]),
  });
  const problems = runs.flatMap(({ problem }) => problem ?? []);
  return {
    title: 'Correctness under faults',
    figure: `${good} of ${runs.length}`,
    sentence: `runs with injected faults were linearizable, with ${amount} in total.`,
    hasPassed: runs.every(({ verdict }) => verdict !== 'bad'),
    isUndecided: runs.some(({ verdict }) => verdict === 'open'),
    body: markup`${prose(
      'Clients read and write on a live cluster while faults are injected. Every request and ' +
        'response is recorded. A checker then searches for an order of the operations that ' +
        'explains every response. If one exists, the history is linearizable: the store behaved ' +
        'like a single copy that never fails. Requests without a response are included, because ' +
        'they may have taken effect.',
    )}${figureOf(content, origin, [`balsa ${wordsOf('FAULT').join(' ')}`])}${problems.map(
      (problem) => markup`<pre class="bad">${problem}</pre>\n`,
    )}`,
  };
}

const verdicts: Readonly<Record<string, Run['verdict']>> = {
  [exitCode.ok]: 'good',
  [exitCode.failed]: 'bad',
  [exitCode.unknown]: 'open',
};

const verdictTexts = { good: 'linearizable', bad: 'failed', open: 'inconclusive' } as const;

/** Runs `balsa chaos` with one kind of fault, and summarizes the history that it wrote. */
async function runChaos(
  name: string,
  {
    directory,
    words,
    signal,
  }: {
    readonly directory: string;
    readonly words: readonly string[];
    readonly signal: AbortSignal;
  },
): Promise<Run> {
  const history = join(directory, `${name}.jsonl`);
  const ended = await runBalsa([...words, '--history', history], signal);
  const output = `${ended.stdout}${ended.stderr}`.replaceAll(history, name).trim();
  const verdict = verdicts[ended.exitCode];
  // Any other exit code means that the run produced no verdict, for example because the disk is
  // full.
  if (verdict === undefined) {
    const message =
      `The report cannot be completed, because "balsa ${words.join(' ')}" exited without a ` +
      `verdict. Fix the problem in that command's output, and run the report again:\n${output}`;
    throw new RaftError('RAFT_WORKER_FAILED', message);
  }
  const operations = await readHistory(createReadStream(history));
  return {
    ...{ name, verdict, operations: operations.length },
    responded: operations.filter(({ outcome }) => outcome !== 'info').length,
    faults: (await readFaultsAndLeaders(history)).bands.length,
    problem: verdict === 'good' ? undefined : output,
  };
}
