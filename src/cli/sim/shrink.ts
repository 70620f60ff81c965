/**
 * Defines `balsa sim shrink`, which minimizes a failing seed of the deterministic simulation. It
 * removes calls, faults, nodes and time from the seed's scenario for as long as the same invariant
 * is still violated. The result is written as a regression test, a text timeline and an HTML
 * recording.
 */

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { integer, text } from '../../base/options/options.js';
import { setting, type ValuesOf } from '../../base/options/setting.js';
import { recordScenario } from '../../lab/sim/recording/recorded-run.js';
import { testSource, timelineOf } from '../../lab/sim/report.js';
import { shrinkScenario } from '../../lab/sim/shrink.js';
import { runScenario } from '../../lab/sim/simulation.js';
import { drawScenario } from '../../lab/sim/swarm/swarm.js';
import { type CommandMaker, exitCode } from '../command.js';
import { define, parseArgument } from '../define-command.js';
import { prepareOutputDirectory } from '../output-file.js';
import { writeRecording } from '../pages/recording-page.js';
import { createProgress } from '../terminal/progress.js';
import type { Terminal } from '../terminal/terminal.js';
import { seedOption, swarmSettings } from './replay.js';

const options = {
  ...swarmSettings,
  runs: setting('most runs to try', integer({ min: 1, max: 1_000_000, default: 2_000 })),
  out: { help: 'where to write the three files', ...text('a directory'), default: '.' },
};

export const shrinkCommand: CommandMaker = define({
  name: 'shrink',
  summary: 'reduce a failing seed to a small scenario',
  description:
    'Removes calls, faults, nodes and time from a failing seed, as long as the same invariant ' +
    'breaks. Writes the rest as a test for test/lab/sim/, as a timeline, and as a page that ' +
    'shows the cluster in a browser.',
  words: { '<seed>': 'the seed' },
  options,
  examples: '\nCtrl-C stops the search early, and writes the smallest scenario found so far.',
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
    terminal.stdout.write(`seed ${seed} broke nothing\n`);
    return exitCode.ok;
  }
  const { scenario, violation } = shrunk;
  const base = join(out, `seed-${seed}`);
  await writeFile(`${base}.test.ts`, testSource(seed, scenario, violation));
  await writeFile(`${base}.timeline.txt`, await timelineOf(seed, scenario));
  await writeRecording(`${base}.html`, (await recordScenario(seed, scenario)).recording);
  const { nodes, faults, operations, safetyMs } = scenario;
  terminal.stdout.write(
    `seed ${seed} broke '${violation.invariant}': ${violation.text}\n` +
      `${nodes} nodes, ${faults.length} faults, ${operations.length} calls, ${safetyMs} ms are ` +
      `left after ${shrunk.runs} runs\n${base}.test.ts\n${base}.timeline.txt\n${base}.html\n`,
  );
  return exitCode.failed;
}
