/**
 * Defines `balsa sim shrink`, which minimizes a failing seed of the deterministic simulation. It
 * removes calls, faults, nodes and time from the seed's scenario for as long as the same invariant
 * is still violated. The result is written as a regression test, a text timeline and an HTML
 * recording.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { counted } from '../../base/format/figures.ts';
import { integer, text } from '../../base/options/options.ts';
import { setting, type ValuesOf } from '../../base/options/setting.ts';
import { recordScenario } from '../../lab/sim/recording/recorded-run.ts';
import { testSource, timelineOf } from '../../lab/sim/report.ts';
import { shrinkScenario } from '../../lab/sim/shrink.ts';
import { runScenario } from '../../lab/sim/simulation.ts';
import { drawScenario } from '../../lab/sim/swarm/swarm.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define, parseArgument } from '../define-command.ts';
import { prepareOutputDirectory } from '../output-file.ts';
import { writeRecording } from '../pages/recording-page.ts';
import { createProgress } from '../terminal/progress.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { seedOption, swarmSettings } from './replay.ts';

const options = {
  ...swarmSettings,
  runs: setting(
    'the maximum number of simulation runs',
    integer({ min: 1, max: 1_000_000, default: 2_000 }),
  ),
  out: {
    help: 'where to write the test, timeline and HTML page',
    ...text('a directory'),
    default: '.',
  },
};

export const shrinkCommand: CommandMaker = define({
  name: 'shrink',
  summary: 'reduce a failing seed to a small scenario',
  description:
    "Removes calls, faults, nodes and time from a failing seed's scenario for as long as it " +
    'still violates the same invariant. Writes the result as a regression test for ' +
    'test/lab/sim/, a text timeline and an HTML page. Use "balsa sim replay" instead to rerun ' +
    'the seed unchanged.',
  words: { '<seed>': 'the failing seed, as printed by "balsa sim"' },
  options,
  examples: `
Examples:
  balsa sim shrink 4711
  balsa sim shrink 4711 --changes --runs 500 --out failures

Ctrl-C stops the search early, and writes the smallest scenario found so far.`,
  run,
});

async function run(
  { runs, out, ...kind }: ValuesOf<typeof options>,
  terminal: Terminal,
  word: string,
): Promise<number> {
  const seed = parseArgument(seedOption, 'seed', word);
  await prepareOutputDirectory('--out', out);
  using progress = createProgress(terminal.stderr);
  const shrunk = await shrinkScenario(drawScenario(seed, kind), {
    runsMax: runs,
    signal: terminal.signal,
    run: async (scenario) => {
      // A run blocks the thread, so yield between runs to let Ctrl-C be handled.
      await setImmediate();
      return runScenario(scenario);
    },
    onProgress: ({ faults, operations }, spent) => {
      progress.update(spent / runs, `${faults.length} faults, ${operations.length} calls`);
    },
  });
  if (shrunk === undefined) {
    terminal.stdout.write(`Seed ${seed} violated no invariant, so there is nothing to shrink.\n`);
    return exitCode.ok;
  }
  const { scenario, violation } = shrunk;
  const base = join(out, `seed-${seed}`);
  await writeFile(`${base}.test.ts`, testSource(seed, scenario, violation));
  await writeFile(`${base}.timeline.txt`, await timelineOf(seed, scenario));
  await writeRecording(`${base}.html`, (await recordScenario(seed, scenario)).recording);
  const { nodes, faults, operations, safetyMs } = scenario;
  terminal.stdout.write(
    `Seed ${seed} violated the invariant '${violation.invariant}': ${violation.text}\n` +
      `After ${counted(shrunk.runs, 'run')}, the scenario is down to ${counted(nodes, 'node')}, ` +
      `${counted(faults.length, 'fault')}, ${counted(operations.length, 'call')} and ` +
      `${safetyMs} ms.\n${base}.test.ts\n${base}.timeline.txt\n${base}.html\n`,
  );
  return exitCode.failed;
}
