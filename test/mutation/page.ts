/** The score as a page. */
import {
  isCaught,
  type MutationScore,
  methodOf,
  type ScoredBug,
  scoreFile,
} from '../../src/cli/report/mutation-score.js';
import { pitfalls } from './pitfalls.js';
import { searchSeedsMax } from './search.js';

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

/** `npm run mutation` does not renew these figures. */
const randomMutants = [
  '## Mutants that nobody chose',
  '',
  'The mutants above are bugs that an author thought of. To measure the tests without that choice, one operator of the',
  'compiled code was changed at a time, and the tests were run: `===` and `!==`, `&&` and `||`, `<` and `<=`, `>` and `>=`,',
  '`+` and `-`, or an assigned `true` and `false`. A hang counts as noticed. This is no part of CI.',
  '',
  '| code | mutants | tests | noticed at first | noticed with the tests added for the survivors |',
  '| --- | --- | --- | ---: | ---: |',
  '| `state-machine/commands` | 30, drawn from 329 | the quick tests of `store` | 26 | 30 |',
  '| `raft/snapshot.ts`, `raft/membership/reconfiguration.ts` | all 78 | the quick tests of `raft` | 59 | 72 |',
  '| `etcd` | 30, drawn from 815 | the quick tests of `etcd` | 12 | 23 |',
  '',
  'Of the six survivors in `raft`, five change no behaviour that matters, and one sends a lost part of a snapshot a tick later.',
  'Of the seven in `etcd`, the soak notices four, and three change no behaviour that matters.',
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
  const lines = [
    '# Mutation tests',
    '',
    'These are mutation tests. Each row is a bug that somebody has had, or a risk of balsa’s own design.',
    '`test/mutation/` puts it into a copy of the compiled sources, and the simulator runs seeds 1, 2, … until',
    'an invariant breaks. A bug that random search rarely reaches also has a pinned scenario, which plays',
    'its exact sequence, and passes without the bug.',
    '',
    `Of ${bugs.length} bugs, random search finds ${found} within ${seedsMax} seeds each ` +
      `(${10 * seedsMax} of the short seeds of damaged disks), in ` +
      `${simulatedHours.toFixed(1)} simulated hours in all. Pinned scenarios show ${shown} more` +
      `${missed === 0 ? '' : `; neither shows ${missed}`}.`,
    `Measured by ${methodOf(score)}.`,
    '',
    '`npm run mutation` writes this page and [mutation-tests.json](mutation-tests.json), which also has the simulated time of',
    'each bug. With `-- --check` it runs the recorded seed and scenario of each bug. If they miss it, it',
    `searches on, and fails only if none of ${searchSeedsMax} seeds finds the bug. \`--renew --only ID,…\` measures some bugs again.`,
    '',
    '## Bugs',
    '',
    'A seed is one of `balsa sim`, unless it is marked:',
    '',
    '- changes, coordinator: `balsa sim --changes`, `balsa sim --coordinator`',
    '- sharing: [a shared store](simulator.md#shared-stores)',
    '- ownership: [the simulated kernel](directories.md#who-owns-a-directory)',
    '- directories: [damaged disks](directories.md#how-it-is-opened)',
    '- queue: the [job queue](../guide/queues.md) under `simulate` (`test/mutation/queue-seeds.ts`)',
    '- cache: a [generated program](generated-programs.md) of the [cache](../guide/cache.md)',
    '- etcd: a generated program on [the simulated etcd](simulated-etcd.md)',
    '- network: speed and traffic on [bad networks](replication.md) (`test/mutation/network-seeds.ts`)',
    '',
    '| pitfall | bug | seen in | found by seed | what broke |',
    '| ---: | --- | --- | --- | --- |',
    ...bugs.map(rowOf),
    '',
    '## Pitfalls',
    '',
    `${covered} of ${pitfalls.length} kinds of bugs have a mutant. A bug of none of them has no`,
    'number above.',
    '',
    '| pitfall | what goes wrong | mutants, or why there is none |',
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
    broken.join('; pinned: ') || (safeguard === null ? '' : `nothing: ${safeguard}`),
  ];
  return `| ${cells.join(' | ')} |`;
}
