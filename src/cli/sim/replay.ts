/**
 * Defines `balsa sim replay`, which reruns one seed of the deterministic simulation to investigate
 * it. The seed determines the whole scenario: cluster, load and faults. The command prints any
 * invariant violation and, on request, a trace, the clients' history, the scenario or an HTML
 * recording.
 */

import { flag, integer, type Option } from '../../base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../base/options/setting.ts';
import { type RecordedRun, recordScenario } from '../../lab/sim/recording/recorded-run.ts';
import { type RunResult, runScenario } from '../../lab/sim/simulation.ts';
import { drawScenario, type SwarmKind } from '../../lab/sim/swarm/swarm.ts';
import { type CommandMaker, exitCode } from '../command.ts';
import { define, parseArgument } from '../define-command.ts';
import { checkOutputFile } from '../output-file.ts';
import { pageSetting, writeRecording } from '../pages/recording-page.ts';
import type { Terminal } from '../terminal/terminal.ts';

/**
 * Flags that select the family of scenarios. The same seed yields a different scenario with each.
 */
export const swarmSettings: Readonly<Record<keyof SwarmKind, Setting<boolean>>> = {
  changes: setting('use short scenarios with constant membership changes', flag(false)),
  coordinator: setting(
    'use short scenarios that kill or freeze a process during a membership change',
    flag(false),
  ),
};

const options = {
  ...swarmSettings,
  trace: setting('print a line for every delivered message, fault and client call', flag(false)),
  history: setting('print the history of client calls as JSON Lines', flag(false)),
  scenario: setting("print the seed's cluster, workload and faults as JSON", flag(false)),
  json: setting('print the result as one JSON object', flag(false)),
  html: pageSetting,
};

export const replayCommand: CommandMaker = define({
  name: 'replay',
  summary: 'rerun one seed to investigate it',
  description:
    'Reruns the simulation for one seed, and prints the invariant that it violates, if any. ' +
    'Pass --changes or --coordinator if the original run used that flag. Use ' +
    '"balsa sim shrink" instead to reduce a failure to a small scenario.',
  words: { '<seed>': 'the seed to rerun, as printed by "balsa sim"' },
  options,
  examples: `
Examples:
  balsa sim replay 4711 --trace
  balsa sim replay 4711 --html seed.html

With --history or --scenario, the result goes to standard error:
  balsa sim replay 4711 --history | balsa check -`,
  run,
});

/** The largest seed. `balsa sim` generates seeds of up to 1,000 × 2^32. */
export const seedMax: number = 2 ** 42;
export const seedOption: Option<number> = integer({ min: 0, max: seedMax });

async function run(
  flags: ValuesOf<typeof options>,
  { stdout, stderr }: Terminal,
  word: string,
): Promise<number> {
  const seed = parseArgument(seedOption, 'seed', word);
  const { html } = flags;
  if (html !== undefined) await checkOutputFile('--html', html);
  const scenario = drawScenario(seed, flags);
  if (flags.scenario) stdout.write(`${JSON.stringify(scenario, undefined, 2)}\n`);
  const write = (line: string): void => stdout.write(`${line}\n`);
  const watch = flags.trace ? { trace: write } : {};
  const { history, verdict, violation, digest, counts } =
    html === undefined
      ? await runScenario(scenario, watch)
      : await recordTo(html, await recordScenario(seed, scenario, watch));
  if (flags.history) for (const event of history) write(JSON.stringify(event));
  // Keep standard output clean when it carries data for another program.
  const isMachineReadable = flags.history || flags.scenario;
  const print = (line: string): void => (isMachineReadable ? stderr : stdout).write(`${line}\n`);
  if (flags.json) {
    write(JSON.stringify({ seed, digest, verdict, counts, violation: violation ?? null }));
  } else if (violation === undefined) {
    const checked = verdict === 'unknown' ? 'could not be fully checked' : `is ${verdict}`;
    print(`Seed ${seed} violated no invariant, and its history ${checked}. Trace hash: ${digest}`);
  } else {
    const at = `at ${violation.atMs.toFixed(3)} ms`;
    print(`Seed ${seed} violated the invariant '${violation.invariant}' ${at}:`);
    print(`  ${violation.text}`);
    print(`  Trace hash: ${digest}`);
  }
  if (violation !== undefined) return exitCode.failed;
  return verdict === 'unknown' ? exitCode.unknown : exitCode.ok;
}

async function recordTo(file: string, { recording, ...result }: RecordedRun): Promise<RunResult> {
  await writeRecording(file, recording);
  return result;
}
