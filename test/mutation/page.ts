/** Generates docs/internals/mutation-tests.md from the recorded results of the mutation tests. */
import {
  isCaught,
  type MutationScore,
  methodOf,
  type ScoredBug,
  scoreFile,
} from '../../src/cli/report/mutation-score.ts';
import { pitfalls } from './pitfalls.ts';
import { searchSeedsMax } from './search.ts';

export const pageFile: URL = new URL('mutation-tests.md', scoreFile);

const kinds = [
  'changes',
  'coordinator',
  'sharing',
  'ownership',
  'directories',
  'queue',
  'cache',
  'etcd',
  'network',
] as const;

/** Explains the table of bugs, including each label in `kinds`. */
const legend = [
  'In the table below, "Detected by" shows the first seed that detects the bug, and says "pinned" if a scripted sequence of',
  'events (a pinned scenario) detects it. A plain number is a seed of `balsa sim`. A label after the number names a',
  'different simulation:',
  '',
  '- changes: `balsa sim --changes`, which includes membership changes',
  '- coordinator: `balsa sim --coordinator`',
  '- sharing: the simulation of [a store shared between processes](simulator.md#shared-stores)',
  '- ownership: the simulation of [processes that compete for a data directory](directories.md#directory-ownership)',
  '- directories: the simulation of [opening a data directory on a damaged disk](directories.md#opening-a-directory)',
  '- queue: the [job queue](../guide/queues.md) running under `simulate` (`test/mutation/queue-seeds.ts`)',
  '- cache: a [generated program](generated-programs.md) that uses the [cache](../guide/cache.md)',
  '- etcd: a generated program that runs on [the simulated etcd](simulated-etcd.md)',
  '- network: checks of speed and traffic on [slow or lossy networks](replication.md) (`test/mutation/network-seeds.ts`)',
];

/** `npm run mutation` does not measure these figures again. */
const randomMutants = [
  '## Random mutants',
  '',
  'The bugs above were chosen deliberately, so they say little about bugs that nobody anticipated. A separate experiment,',
  'which is not part of CI, therefore changed one operator at a time in the compiled code and ran the tests. A mutant counted',
  'as detected if a test failed or hung.',
  '',
  'Each random mutant swapped `===` and `!==`, `&&` and `||`, `<` and `<=`, `>` and `>=`, or `+` and `-`, or inverted an',
  'assigned `true` or `false`. The last column shows the result after tests were added for the mutants that had survived.',
  '',
  '| Code | Mutants | Tests that ran | Detected at first | Detected after adding tests |',
  '| --- | --- | --- | ---: | ---: |',
  '| `state-machine/commands` | 30, sampled from 329 | the quick tests of `store` | 26 | 30 |',
  '| `raft/snapshot.ts`, `raft/membership/reconfiguration.ts` | all 78 | the quick tests of `raft` | 59 | 72 |',
  '| `etcd` | 30, sampled from 815 | the quick tests of `etcd` | 12 | 23 |',
  '',
  'Six random mutants in `raft` remain undetected. Five of them do not change any behavior that matters, and the sixth',
  'resends a lost part of a snapshot one tick later.',
  '',
  'Seven random mutants in `etcd` are not detected by the quick tests. The soak tests detect four of them, and the other',
  'three do not change any behavior that matters.',
];

export function pageOf(score: MutationScore): string {
  const { bugs, simulatedHours } = score;
  // `--renew` searches further than a measurement of all bugs.
  const seedsMax = Math.max(
    score.seedsMax,
    ...bugs.map(({ swarm, directories }) => Math.ceil((swarm?.seed ?? 0) / (directories ? 10 : 1))),
  );
  const found = bugs.filter(({ swarm }) => swarm !== null).length;
  const shown = bugs.filter(isCaught).length - found;
  const missed = bugs.length - found - shown;
  const idsOf = (pitfall: number): string[] =>
    bugs.filter((bug) => bug.pitfall === pitfall).map(({ id }) => `\`${id}\``);
  const covered = pitfalls.filter((_, at) => idsOf(at + 1).length > 0).length;
  const undetected =
    missed === 0
      ? ''
      : ` Neither method detects the remaining ${missed === 1 ? 'bug' : `${missed} bugs`}.`;
  const lines = [
    '# Mutation tests',
    '',
    "Mutation tests check that balsa's simulator can find real bugs. Each test injects one bug into a copy of the",
    'source. The modified copy is called a _mutant_. The bugs, which are defined in `test/mutation/`, either occurred in',
    "real systems or are risks of balsa's own design.",
    '',
    'The simulator runs each mutant with seeds 1, 2, 3 and so on, until an invariant is violated. If random seeds rarely',
    'trigger a bug, the bug also has a _pinned scenario_: a scripted sequence of events that fails with the bug and passes',
    'without it.',
    '',
    '## Results',
    '',
    `Random seeds detect ${found} of the ${bugs.length} bugs, each within ${seedsMax} seeds. The simulation of damaged disks has much shorter`,
    `runs, and is allowed ${10 * seedsMax} seeds. The searches add up to ${simulatedHours.toFixed(1)} hours of simulated time.`,
    '',
    `Pinned scenarios detect another ${shown} bugs.${undetected}`,
    '',
    `These results were measured with ${methodOf(score)}.`,
    '',
    '## Running the mutation tests',
    '',
    '`npm run mutation` measures all bugs, and writes this page and [mutation-tests.json](mutation-tests.json). The JSON file',
    'also records the simulated time for each bug. To measure only some bugs again, run',
    '`npm run mutation -- --renew --only ID,…`.',
    '',
    '`npm run mutation -- --check` verifies that each bug is still detected, by running its recorded seed and its pinned',
    `scenario. If those no longer detect the bug, the command tries other seeds, and fails only if none of ${searchSeedsMax} seeds`,
    'detects it.',
    '',
    '## Bugs',
    '',
    ...legend,
    '',
    '| Pitfall | Injected bug | Where it has occurred | Detected by | Violated invariant |',
    '| ---: | --- | --- | --- | --- |',
    ...bugs.map(rowOf),
    '',
    '## Pitfalls',
    '',
    `A _pitfall_ is a category of bugs that Raft implementations are prone to. Of the ${pitfalls.length} pitfalls below, ${covered} have at least one`,
    'mutant. In the table of bugs, the "Pitfall" column is empty if a bug fits none of these categories.',
    '',
    '| Pitfall | What goes wrong | Mutants, or why there are none |',
    '| ---: | --- | --- |',
    ...pitfalls.map(({ title, absent }, at) => {
      return `| ${at + 1} | ${title} | ${absent ?? idsOf(at + 1).join(', ')} |`;
    }),
    '',
    ...randomMutants,
  ];
  return `${lines.join('\n')}\n`;
}

function rowOf(bug: ScoredBug): string {
  const { pitfall, title, seen, swarm, pinned, safeguard } = bug;
  const kind = kinds.find((one) => bug[one]);
  const seeds = swarm === null ? [] : [`${swarm.seed}${kind === undefined ? '' : ` (${kind})`}`];
  const finders = pinned?.invariant ? [...seeds, 'pinned'] : seeds;
  const broken = [...new Set([swarm?.invariant, pinned?.invariant])].filter(Boolean);
  const cells = [
    pitfall ?? '',
    title,
    seen,
    finders.join(', ') || 'none',
    broken.join('; pinned: ') ||
      (safeguard === null ? '' : `none, because of a safeguard: ${safeguard}`),
  ];
  return `| ${cells.join(' | ')} |`;
}
