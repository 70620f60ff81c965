/**
 * Builds the script for `simulate`'s determinism checks of a user's state machine, from the
 * commands and queries that were recorded in one run.
 *
 * The checks replay all commands on two instances, but comparing their states is expensive. The
 * script therefore samples the points at which to compare and the queries to compare with. A larger
 * state gets fewer of both.
 */
import type { Prng } from '../../../base/prng.ts';
import { valueToBytes } from '../../../protocol/value.ts';
import { compareResponses } from './compare.ts';
import type { Command, MachineHistory } from './history.ts';
import { Instance, type InstanceFactory } from './instance.ts';
import type { Script } from './replay.ts';

const roundsMax = 32;
const queriesMax = 16;
const repeatsMax = 16;
/** The approximate total size of the states that one trial compares. */
const comparedBytes = 2 ** 20;

/**
 * Builds the script for a history. `stateBytes` is the estimated size of a snapshot.
 *
 * The commands are grouped into rounds, and states are compared after each round. The first round
 * is empty, so that the initial states are compared too. `repeats` are recent commands to apply
 * again at the end, and `jitter` varies the clock offsets of the checks.
 */
export function scriptOf(history: MachineHistory, stateBytes: number, prng: Prng): Script {
  const { commands } = history;
  const affordable = Math.max(2, Math.floor(comparedBytes / stateBytes));
  const ends = new Set(sample(commands, Math.min(roundsMax, affordable), prng, kindOfCommand));
  const rounds: Command[][] = [[], []];
  for (const command of commands) {
    rounds.at(-1)?.push(command);
    if (ends.has(command) && command !== commands.at(-1)) rounds.push([]);
  }
  const { index = 0, nowMs = 0 } = commands.at(-1) ?? {};
  const repeats = commands
    .filter(({ response }) => response !== 'throws')
    .slice(-repeatsMax)
    .map((command, at) => ({ ...command, index: index + 1 + at, nowMs, draws: [] }));
  const recordedQueries = [...history.queries.values()];
  const queries = sample(recordedQueries, Math.min(queriesMax, affordable), prng, kindOf);
  // If the test made no queries, use `query(undefined)`. Many state machines ignore the argument,
  // and the others throw on both instances alike.
  return {
    rounds,
    repeats,
    queries: recordedQueries.length > 0 ? queries : [valueToBytes(undefined)],
    jitter: prng.next(),
  };
}

/**
 * Removes the queries whose results cannot be compared, because they include a random value that
 * `createStateMachine` drew, such as an id for diagnostics.
 */
export function withComparableQueries(script: Script, maker: InstanceFactory): Script {
  let draws: number[] = [];
  let repeated: number[] = [];
  const record = (): number => draws[draws.push(maker.random()) - 1] as number;
  const one = new Instance({ ...maker, random: record });
  if (draws.length === 0) return script;
  const other = new Instance({ ...maker, random: () => repeated.shift() ?? maker.random() });
  let { queries } = script;
  for (const round of script.rounds) {
    for (const command of round) {
      // Give both instances the same random numbers in `apply`. Otherwise a bug there would make
      // the queries differ, and they would be removed by mistake.
      draws = [];
      one.apply(command);
      repeated = draws;
      other.apply(command);
      repeated = [];
    }
    queries = queries.filter(
      (encodedQuery) =>
        compareResponses(one.query(encodedQuery), other.query(encodedQuery)) === 'equal',
    );
  }
  return { ...script, queries };
}

/** Returns the kind of each recorded command and query. */
export function kindsOf({ commands, queries }: MachineHistory): string[] {
  return [...commands.map(kindOfCommand), ...[...queries.values()].map((one) => `?${kindOf(one)}`)];
}

/**
 * Picks `count` items at random. One item of each kind is picked first, so that a thousand similar
 * items do not crowd out a rare one.
 */
function sample<T>(all: readonly T[], count: number, prng: Prng, kind: (one: T) => string): T[] {
  if (all.length <= count) return [...all];
  const shuffled = prng.shuffle(all);
  const ofKinds = new Map(shuffled.map((one) => [kind(one), one]));
  return [...new Set([...prng.shuffle([...ofKinds.values()]), ...shuffled])].slice(0, count);
}

function kindOfCommand({ bytes, response }: Command): string {
  return response === 'throws' ? response : kindOf(bytes);
}

/** Classifies an encoded value by the words in its first 40 bytes. */
function kindOf(bytes: Buffer): string {
  return String(bytes.toString('latin1', 0, 40).match(/[a-z]{3,}/gi));
}
