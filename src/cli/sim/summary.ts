/**
 * Formats the result of `balsa sim` as text or JSON. That command runs a "swarm": a range of seeds,
 * each of which generates one simulated cluster with its own load and faults. The summary gives the
 * totals and, if a seed failed, the command that replays it.
 */
import { counted } from '../../base/format/figures.ts';
import type { SeedReport } from '../../lab/sim/simulation.ts';
import type { SwarmKind } from '../../lab/sim/swarm/swarm.ts';
import type { Output } from '../terminal/terminal.ts';

/** The combined results of a range of seeds. */
export interface SwarmResult extends SwarmKind {
  /** The number of seeds that were run. */
  readonly seeds: number;
  /** Each counter, summed over all seeds. */
  readonly sums: Readonly<Record<string, number>>;
  /** How often each kind of fault occurred, and each rare event such as a snapshot. */
  readonly reached: Readonly<Record<string, number>>;
  /** The number of histories for which the linearizability check was inconclusive. */
  readonly undecided: number;
  /** The elapsed real time. */
  readonly seconds: number;
  /** The report of the lowest seed that violated an invariant, if any. */
  readonly failure: SeedReport | undefined;
}

export function swarmText(swarm: SwarmResult, colours: Output['colours']): string {
  const { seeds, sums, seconds, failure, undecided } = swarm;
  const { simulatedMs = 0, ok = 0, fail = 0, info = 0 } = sums;
  const { events = 0, deliveries = 0, elections = 0, committed = 0 } = sums;
  const lines = [
    `${count(seeds)} seeds in ${count(seconds)} s, ${count(seeds / seconds)} per second`,
    `${count(simulatedMs / 1_000)} simulated seconds, ${count(simulatedMs / 1_000 / seconds)} ` +
      `times real time; ${count(events)} events, ${count(events / seconds)} per second`,
    `${count(ok + fail + info)} operations, ${count(deliveries)} message frames delivered, ` +
      `${count(elections)} elections, ${count(committed)} entries committed`,
    ...reachedLines(swarm),
  ];
  if (seeds === 0) {
    lines.push(colours.yellow('No seed was run, so nothing was checked.'));
  } else if (failure?.violation === undefined) {
    lines.push(
      undecided === 0
        ? colours.green('Every invariant held, and every history is linearizable.')
        : colours.yellow(
            'Every invariant held, but the linearizability check was inconclusive for ' +
              `${counted(undecided, 'seed')}.`,
          ),
    );
  } else {
    const { invariant, text, atMs } = failure.violation;
    lines.push(
      colours.red(
        `Seed ${failure.seed} violated the invariant '${invariant}' at ${atMs.toFixed(3)} ms:`,
      ),
      `  ${text}`,
      `  ${replayOf(failure, swarm)}`,
    );
  }
  return `${lines.join('\n')}\n`;
}

/** Formats the result as one line of JSON. `speed` is simulated time divided by real time. */
export function swarmJson(swarm: SwarmResult, range: object): string {
  const { seeds, sums, reached, undecided, seconds, failure } = swarm;
  const { simulatedMs = 0, ok = 0, fail = 0, info = 0 } = sums;
  const { events = 0, deliveries = 0, elections = 0, committed = 0 } = sums;
  const simulatedSeconds = simulatedMs / 1_000;
  const report = {
    ...{ range, seeds, simulatedSeconds, events, deliveries, operations: ok + fail + info },
    ...{ elections, committed, reached, undecided, seconds },
    seedsPerSecond: Math.round((10 * seeds) / seconds) / 10,
    speed: Math.round((10 * simulatedSeconds) / seconds) / 10,
    eventsPerSecond: Math.round(events / seconds),
    failure: failure === undefined ? null : { ...failure, replay: replayOf(failure, swarm) },
  };
  return `${JSON.stringify(report)}\n`;
}

function replayOf({ seed }: SeedReport, { changes, coordinator }: SwarmKind): string {
  const kind = coordinator ? ' --coordinator' : changes ? ' --changes' : '';
  return `balsa sim replay ${seed}${kind} --trace`;
}

/** Returns up to two lines: the number of faults by kind, and the rare events that were reached. */
function reachedLines({ reached }: SwarmResult): string[] {
  const entries = Object.entries(reached).sort(([one], [other]) => (one < other ? -1 : 1));
  const isFault = ([what]: [string, number]): boolean => what.startsWith('fault: ');
  const list = (some: readonly [string, number][]): string =>
    some.map(([what, times]) => `${count(times)} ${what.replace(/^fault: /, '')}`).join(', ');
  const lines = [
    ['faults', list(entries.filter(isFault))],
    ['rare events', list(entries.filter((entry) => !isFault(entry)))],
  ];
  return lines.flatMap(([name, text]) => (text === '' ? [] : [`${name}: ${text}`]));
}

function count(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: 1 });
}
