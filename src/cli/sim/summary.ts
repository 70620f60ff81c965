/** What `balsa sim` says about a swarm, to people and to programs. */
import type { SeedReport } from '../../lab/sim/simulation.js';
import type { SwarmKind } from '../../lab/sim/swarm/swarm.js';
import type { Output } from '../terminal/terminal.js';

/** What came of the seeds of a range. */
export interface Swarm extends SwarmKind {
  /** Seeds that were run. */
  readonly seeds: number;
  /** The counts of all seeds, added up. */
  readonly sums: Readonly<Record<string, number>>;
  /** How often each fault happened, and each rare event such as a snapshot. */
  readonly reached: Readonly<Record<string, number>>;
  /** Histories that could not be decided. */
  readonly undecided: number;
  /** By the clock of the machine. */
  readonly seconds: number;
  /** The first seed that broke something. */
  readonly failure: SeedReport | undefined;
}

export function swarmText(swarm: Swarm, colours: Output['colours']): string {
  const { seeds, sums, seconds, failure, undecided } = swarm;
  const { simulatedMs = 0, ok = 0, fail = 0, info = 0 } = sums;
  const { events = 0, deliveries = 0, elections = 0, committed = 0 } = sums;
  const lines = [
    `${count(seeds)} seeds in ${count(seconds)} s, ${count(seeds / seconds)} a second`,
    `${count(simulatedMs / 1_000)} simulated seconds, ${count(simulatedMs / 1_000 / seconds)} ` +
      `times real time; ${count(events)} events, ${count(events / seconds)} a second`,
    `${count(ok + fail + info)} operations, ${count(deliveries)} frames delivered, ` +
      `${count(elections)} elections, ${count(committed)} entries committed`,
    ...reachedLines(swarm),
  ];
  if (seeds === 0) {
    lines.push(colours.yellow('no seed was run, so nothing was checked'));
  } else if (failure?.violation === undefined) {
    lines.push(
      undecided === 0
        ? colours.green('every invariant held, every history is linearizable')
        : colours.yellow(`every invariant held; ${undecided} histories could not be decided`),
    );
  } else {
    const { invariant, text, atMs } = failure.violation;
    lines.push(
      colours.red(`seed ${failure.seed} broke '${invariant}' at ${atMs.toFixed(3)} ms`),
      `  ${text}`,
      `  ${replayOf(failure, swarm)}`,
    );
  }
  return `${lines.join('\n')}\n`;
}

/** One line. `speed` is the simulated time divided by the real time. */
export function swarmJson(swarm: Swarm, range: object): string {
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

/** Faults by kind, and what they and the load led to. */
function reachedLines({ reached }: Swarm): string[] {
  const entries = Object.entries(reached).sort(([one], [other]) => (one < other ? -1 : 1));
  const isFault = ([what]: [string, number]): boolean => what.startsWith('fault: ');
  const list = (some: readonly [string, number][]): string =>
    some.map(([what, times]) => `${count(times)} ${what.replace(/^fault: /, '')}`).join(', ');
  const lines = [
    ['faults', list(entries.filter(isFault))],
    ['reached', list(entries.filter((entry) => !isFault(entry)))],
  ];
  return lines.flatMap(([name, text]) => (text === '' ? [] : [`${name}: ${text}`]));
}

function count(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: 1 });
}
