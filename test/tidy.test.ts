/**
 * The rules of the project that a compiler and a linter do not hold: who may import whom, sizes,
 * names, and what pure code does without.
 */

import test from 'ava';
import * as rules from './tidy/rules.js';
import { importsOf, parseSource, readSources, type SourceFile } from './tidy/source.js';
import { importTable, packageTable } from './tidy/tables.js';

/** The one clock, and the timer of a live node, which the tick of the core hangs on. */
const ownClocks = [
  'src/clock.ts',
  'src/clock/real-timers.ts',
  'src/clock/fake-time.ts',
  'src/replica/node/node.ts',
];

/** Seeds that nobody has given, and the name of a file that nobody may guess. */
const ownChance = [
  'src/socket/socket-folder.ts',
  'src/cluster/options.ts',
  'src/cli/sim/sim.ts',
  'src/lab/live/gate.ts',
  'src/storage/directory/process-mark.ts',
];

/** The one count, a checker that must not share its bugs, and partitions that cut nodes in half. */
const ownMajority = [
  'src/raft/quorum.ts',
  'src/lab/sim/checks/configurations.ts',
  'src/network/partition.ts',
];

/** Code that also runs under virtual time: it does all its work in the call. */
const isPure = (path: string): boolean =>
  /^src\/(?:raft|network|storage|lab\/sim)\//.test(path) && path !== 'src/network/router.ts';

/** No message may interleave here (ARCHITECTURE.md). */
const isSynchronous = (path: string): boolean =>
  path.startsWith('src/raft/') || path === 'src/replica/replica.ts';

/** The rules and their bad samples. */
const self = 'test/tidy';

const root = new URL('../../', import.meta.url);
const isCode = (path: string): boolean =>
  /^(?:src|workers|web|test|benchmarks|examples|build)\/.*\.ts$/.test(path);
/** Not the declarations for foreign code, nor the entry of a thread, whose default Piscina runs. */
const isOurs = (path: string): boolean =>
  isCode(path) && !/\.d\.ts$|^workers\/|^test\/.*\/fixtures\//.test(path);
const isProduct = (path: string): boolean => /^(?:src|workers)\/.*\.ts$/.test(path);

interface Held {
  readonly title: string;
  readonly rule: rules.Rule;
  readonly where: (path: string) => boolean;
}

const held: readonly Held[] = [
  {
    title: 'a module imports the modules in its row of the table, and no others',
    rule: rules.importsFollow(importTable),
    where: isCode,
  },
  {
    title: 'a package is imported where the table says, and nowhere else',
    rule: rules.packagesFollow(packageTable),
    where: isCode,
  },
  {
    title: 'a worker is a thin entry that imports one file',
    rule: rules.importsOneFile,
    where: (path) => /^workers\/.*\.ts$/.test(path),
  },
  {
    title: 'relative imports end in .js',
    rule: rules.relativeImportsEndInJs,
    where: isCode,
  },
  { title: 'exports have names', rule: rules.namedExportsOnly, where: isOurs },
  { title: 'a file has at most 500 lines', rule: rules.linesAtMost(500), where: isCode },
  {
    title: 'a function has at most 70 lines',
    rule: rules.functionsAtMost(70),
    // A part of the suite of the store is a function that registers its tests.
    where: (path) => isCode(path) && !path.startsWith('test/store/suite/'),
  },
  {
    title: 'a line has at most 100 columns, the title of a test 120',
    rule: rules.columnsAtMost(100, 120),
    where: isCode,
  },
  {
    title: 'files are kebab-case nouns that say something',
    rule: rules.nameIsANoun,
    where: isCode,
  },
  {
    title: 'the name of a test file says whether the soak runs it',
    rule: rules.nameSaysWhoRunsIt,
    where: (path) => path.endsWith('.test.ts'),
  },
  {
    title: 'no two exported types share a name',
    rule: rules.typeNamesAreUnique(),
    where: (path) => /^(?:src|benchmarks|web)\/.*\.ts$/.test(path),
  },
  {
    title: 'imports form no circle, not even those of types',
    rule: rules.noImportCircles(),
    where: (path) => /^(?:src|benchmarks|web)\/.*\.ts$/.test(path),
  },
  {
    title: 'a majority is counted in one place',
    rule: rules.noOwnMajority,
    where: (path) => /^(?:src|benchmarks|web)\/.*\.ts$/.test(path) && !ownMajority.includes(path),
  },
  {
    title: 'a TODO names its issue',
    rule: rules.todoHasAnIssue,
    where: (path) => !path.startsWith(self),
  },
  {
    title: 'no file knows where it lies on somebody’s machine',
    rule: rules.noMachinePath,
    where: () => true,
  },
  {
    title: 'time comes from a Clock',
    rule: rules.noOwnClock,
    where: (path) => isProduct(path) && !ownClocks.includes(path),
  },
  {
    title: 'chance comes from a Prng',
    rule: rules.noOwnChance,
    where: (path) => isProduct(path) && !ownChance.includes(path),
  },
  { title: 'pure modules do their work in the call', rule: rules.noLater, where: isPure },
  {
    title: 'the core and the loop of a replica never wait',
    rule: rules.noPromise,
    where: isSynchronous,
  },
];

const files = readSources(root, /\.(?:ts|js|mjs|cjs|json|md|txt|chi|yml|yaml|sh)$|^\.ci\/run$/);

for (const { title, rule, where } of held) {
  test(title, (t) => {
    const findings = files.filter(({ path }) => where(path)).flatMap(rule);

    t.deepEqual(findings, []);
  });
}

test('the rules look at all of the project', (t) => {
  for (const path of [
    'src/errors.ts',
    'src/raft/index.ts',
    `${self}.test.ts`,
    'package.json',
    'README.md',
  ]) {
    t.true(
      files.some((file) => file.path === path),
      path,
    );
  }
  t.false(files.some(({ path }) => /(?:^|\/)(?:node_modules|dist)\//.test(path)));
  for (const { title, where } of held) {
    t.true(
      files.some(({ path }) => where(path)),
      title,
    );
  }
});

/** How many findings a rule has for a text. */
function count(rule: rules.Rule, text: string, path = 'src/raft/sample.ts'): number {
  return rule(parseSource(path, text)).length;
}

/** Breaks a rule at will, without a file that does. */
const lines = (...text: string[]): string => `${text.join('\n')}\n`;

test('the import table is enforced, types and values apart', (t) => {
  const rule = rules.importsFollow({ raft: [], storage: ['raft (types)', 'errors'], cli: ['*'] });
  const inStorage = (text: string): number => count(rule, text, 'src/storage/sample.ts');

  t.is(inStorage(`import { RaftError } from '../errors.js';`), 0);
  t.is(inStorage(`import { same } from './same.js';`), 0);
  t.is(inStorage(`import type { Entry } from '../raft/index.js';`), 0);
  t.is(inStorage(`import { type Entry, type Raft } from '../raft/index.js';`), 0);
  t.is(inStorage(`export type { Entry } from '../raft/index.js';`), 0);
  t.is(inStorage(`import { type Entry, Raft } from '../raft/index.js';`), 1);
  t.is(inStorage(`export * from '../raft/index.js';`), 1);
  t.is(inStorage(`import {\n  type Entry,\n  Raft,\n} from '../raft/index.js';`), 1);
  t.is(inStorage(`import type { Loop } from '../actor/index.js';`), 1);
  t.is(inStorage(`import '../cli/main.js';`), 1);
  t.is(inStorage(`const cli = await import('../cli/main.js');`), 1);
  t.is(inStorage(`// import '../cli/main.js';`), 0);
  t.is(count(rule, `import { RaftError } from '../errors.js';`), 1);
  t.is(count(rule, '', 'src/strange/sample.ts'), 1);
  const oneFile = rules.importsFollow({ store: ['raft/quorum'] });
  t.is(count(oneFile, `import '../raft/quorum.js';`, 'src/store/sample.ts'), 0);
  t.is(count(oneFile, `import '../raft/raft.js';`, 'src/store/sample.ts'), 1);
  t.is(count(rule, `import '../strange/sample.js';`, 'src/cli/sample.ts'), 0);
  t.is(count(rule, `import '../../test/model.js';`, 'src/storage/sample.ts'), 1);
});

test('nobody may import the command line, and raft and the leaves nothing at all', (t) => {
  for (const [module, allowed] of Object.entries(importTable)) {
    t.false(allowed.includes('cli'), module);
  }
  for (const module of ['raft', 'clock', 'errors', 'prng']) t.deepEqual(importTable[module], []);
});

test('packages, suffixes, workers and default exports are checked', (t) => {
  const packages = rules.packagesFollow({ comlink: ['src/actor/control.ts'], 'node:fs': [] });

  t.is(count(packages, `import * as Comlink from 'comlink';`, 'src/actor/control.ts'), 0);
  t.is(count(packages, `import 'comlink/dist/esm/adapter.mjs';`, 'src/actor/ref.ts'), 1);
  t.is(count(packages, `import { readFile } from 'node:fs/promises';`), 1);
  t.is(count(packages, `import x from '@scope/unknown/deep';`), 1);
  t.is(count(rules.relativeImportsEndInJs, `import './state.ts';\nimport '../raft';`), 2);
  t.is(count(rules.relativeImportsEndInJs, `import './state.js';\nimport 'ava';`), 0);
  t.is(count(rules.importsOneFile, `import '../src/replica/node/node.js';`), 0);
  t.is(count(rules.importsOneFile, `import './a.js';\nimport './b.js';`), 1);
  t.is(count(rules.importsOneFile, `import 'piscina';`), 1);
  t.is(count(rules.namedExportsOnly, 'export default class Raft {}'), 1);
  t.is(count(rules.namedExportsOnly, 'export { a as default };'), 1);
  t.is(count(rules.namedExportsOnly, `export const text = 'export default';`), 0);
});

test('files and lines that are too long are found', (t) => {
  t.is(count(rules.linesAtMost(3), lines('a', 'b', 'c')), 0);
  t.is(count(rules.linesAtMost(3), lines('a', 'b', 'c', 'd')), 1);
  const columns = rules.columnsAtMost(30, 40);
  t.is(count(columns, '─'.repeat(30)), 0);
  t.is(count(columns, 'x'.repeat(31)), 1);
  t.is(count(columns, `  test('${'x'.repeat(30)}`), 0);
  t.is(count(columns, `  test('${'x'.repeat(40)}`), 1);
  t.is(count(columns, `  contest('${'x'.repeat(30)}`), 1);
});

test('functions that are too long are found, whatever their form', (t) => {
  const rule = rules.functionsAtMost(4);
  const body = (indent: string, length: number): string[] =>
    new Array(length).fill(`${indent}x();`);
  for (const [head, close = '}'] of [
    ['function longName(a: number): void {'],
    ['export async function* each<T>(list: T[]): AsyncGenerator<T> {'],
    ['const arrow = (a: number): void => {', '};'],
    [`test('a title { in braces', async (t) => {`, '});'],
    ['  method(a: number): void {', '  }'],
    ['  async #hidden<T extends object>(a: T): Promise<{ b: T }> {', '  }'],
    ['  get size(): number {', '  }'],
    ['  [Symbol.dispose](): void {', '  }'],
    ['  static from(): Log {', '  }'],
    ['function broken(\n  a: number,\n): void {'],
    ['  constructor(\n    a: number,\n  ) {', '  }'],
  ] as const) {
    const indent = head.startsWith(' ') ? '    ' : '  ';
    const rows = head.split('\n').length + 1;
    t.is(count(rule, lines(head, ...body(indent, 5 - rows), close)), 1, head);
    t.is(count(rule, lines(head, ...body(indent, 4 - rows), close)), 0, head);
  }
});

test('long blocks that are no functions are let be', (t) => {
  const rule = rules.functionsAtMost(4);
  for (const head of [
    'class Raft {',
    'export interface Message {',
    'const table = {',
    'export function testKeys(fact: Fact): void {',
    'if (isLeader()) {',
    'for (const peer of peers()) {',
    'while (next()) {',
    'switch (kind()) {',
    'if (\n  isLeader()\n) {',
    '} else if (isLeader()) {',
  ]) {
    t.is(count(rule, lines(head, '', '', '', '', '', '}')), 0, head);
  }
});

test('vague and oddly spelt names are found', (t) => {
  const rule = rules.nameIsANoun;

  t.is(count(rule, '', 'src/raft/reads/read-index.ts'), 0);
  t.is(count(rule, '', 'test/raft/read-index.test.ts'), 0);
  t.is(count(rule, '', 'src/utils/read-index.ts'), 1);
  t.is(count(rule, '', 'src/raft/log-helpers.ts'), 1);
  t.is(count(rule, '', 'src/raft/data.ts'), 1);
  t.is(count(rule, '', 'src/raft/database.ts'), 0);
  t.is(count(rule, '', 'src/raft/readIndex.ts'), 1);
  t.is(count(rule, '', 'src/raft/read_index.ts'), 1);
});

test('a file whose tests no command would run is found', (t) => {
  const rule = rules.nameSaysWhoRunsIt;
  const marked = `import { soak } from '../soak.js';`;

  t.is(count(rule, marked, 'test/raft/log.test.ts'), 1);
  t.is(count(rule, marked, 'test/raft/log.both.test.ts'), 0);
  t.is(count(rule, marked, 'test/raft/log.soak.test.ts'), 1);
  t.is(count(rule, '', 'test/raft/log.both.test.ts'), 1);
  t.is(count(rule, '', 'test/raft/log.soak.test.ts'), 0);
});

test('a second exported type of one name is found', (t) => {
  const rule = rules.typeNamesAreUnique();

  t.is(count(rule, 'export interface Role {}', 'src/raft/ready.ts'), 0);
  t.is(count(rule, `type Role = 1;\nexport type { Role } from './ready.js';`), 0);
  t.is(count(rule, 'export type Role = 1;\nexport abstract class Roles {}'), 1);
  t.is(count(rule, 'export class Roles {}', 'web/history/roles.ts'), 1);
});

test('a circle of imports is found at its last file, and two ways to one file are none', (t) => {
  const rule = rules.noImportCircles();
  const findings = (path: string, text: string): string[] => rule(parseSource(path, text));

  t.deepEqual(findings('src/a.ts', `import './b/b.js';\nimport './c.js';`), []);
  t.deepEqual(findings('src/b/b.ts', `export * from '../c.js';\nimport '../d.js';`), []);
  t.deepEqual(findings('src/c.ts', `import 'node:fs';`), []);
  const [circle = ''] = findings('src/d.ts', `import type { A } from './a.js';`);
  t.true(circle.startsWith('src/d.ts -> src/a.ts -> src/b/b.ts -> src/d.ts;'), circle);
});

test('a second count of a majority is found, and other halves are let be', (t) => {
  for (const text of [
    'count > this.#nodes.length / 2',
    'able.length > ids.length / 2',
    'running.length <= count / 2',
    'all.size / 2 < votes',
    'Math.floor(size / 2) + 1',
    'Math.ceil(size / 2) - 1',
    'nodes >> 1',
    '2 * refusals.length >= this.#names.length',
    '2 * all.filter(isUp).length > scenario.nodes',
    'votes.size * 2 > size',
    'size < 2 * readable.length',
  ]) {
    t.is(count(rules.noOwnMajority, `const x = ${text};`), 1, text);
  }
  for (const text of ['events[events.length >> 1]', 'size / 2 ** 20', 'bytes > limit / 2']) {
    t.is(count(rules.noOwnMajority, `const x = ${text};`), 0, text);
  }
});

test('TODOs without an issue and paths of one machine are found', (t) => {
  const path = (...parts: string[]): string => ['', ...parts].join('/');

  t.is(count(rules.todoHasAnIssue, '// TODO: later'), 1);
  t.is(count(rules.todoHasAnIssue, '// FIXME'), 1);
  t.is(count(rules.todoHasAnIssue, '// TODO (#12): snapshots'), 0);
  t.is(count(rules.noMachinePath, `const at = '${path('home', 'me', 'balsa')}';`), 1);
  t.is(count(rules.noMachinePath, path('Users', 'me'), 'docs/a.md'), 1);
  t.is(count(rules.noMachinePath, `see ${path('root', 'x')}`, '.ci/run'), 1);
  t.is(count(rules.noMachinePath, `https://example.org${path('home', 'page')}`), 0);
  t.is(count(rules.noMachinePath, `import './home/page.js'; // ../work/x`), 0);
});

test('clocks, chance and waiting are found in code, not in words about them', (t) => {
  for (const text of [
    'Date.now()',
    'new Date()',
    'performance.now()',
    'process.hrtime()',
    'setTimeout(f, 1)',
    'setInterval(f, 1)',
  ]) {
    t.is(count(rules.noOwnClock, `const x = ${text};`), 1, text);
    t.is(count(rules.noOwnClock, `// ${text}\nconst x = '${text}'; /* ${text} */`), 0, text);
    t.is(count(rules.noOwnClock, `const x = \`\${${text}}\`;`), 1, text);
    t.is(count(rules.noOwnClock, `const x = \`\${{ a: 1 }.a + ${text}}\`;`), 1, text);
    t.is(count(rules.noOwnClock, `const x = \`${text} \${{ a: 1 }.a} ${text}\`;`), 0, text);
  }
  t.is(count(rules.noOwnClock, 'clock.setTimer(1, f); isDate(x); updateDate(y);'), 0);
  t.is(count(rules.noOwnChance, 'const x = Math.random();'), 1);
  t.is(count(rules.noOwnChance, 'prng.random();'), 0);
  t.is(count(rules.noLater, 'queueMicrotask(f);\nsetImmediate(f);\nprocess.nextTick(f);'), 3);
  t.is(count(rules.noPromise, 'async function f(): Promise<void> {\n  await g();\n}'), 3);
  t.is(count(rules.noPromise, 'const awaited = promise; // never await'), 0);
});

test('what stands in comments, strings and regular expressions is told from code', (t) => {
  const source: SourceFile = parseSource(
    'src/raft/sample.ts',
    lines(
      `const a = 'it\\'s // no comment'; // a comment`,
      `const b = /['"\`/]\\/\\/ [/]/.test(a) ? x / y / z : 4 / 2; // 'one'`,
      'const c = `a $' + '{b ? `b $' + '{c}` : "}"} d`; f();',
      '/* import',
      `'./a.js' */ import { g } from './g.js';`,
    ),
  );

  const [a, b, c, , e] = source.bare.split('\n').map((line) => line.trimEnd());
  t.regex(a ?? '', /^const a = +;$/);
  t.regex(b ?? '', /^const b = +\.test\(a\) \? x \/ y \/ z : 4 \/ 2;$/);
  t.regex(c ?? '', /^const c = `\s+b \? `\s+c\}\s+: +\} +; f\(\);$/);
  t.regex(e ?? '', /import \{ g \}/);
  t.is(source.bare.length, source.text.length);
  t.true(source.code.includes(`'it\\'s // no comment';`));
  t.false(source.code.includes('a comment'));
  t.false(source.code.includes('import\n'));
});

test('imports are found with their lines', (t) => {
  const text = lines(
    '/** import { no } from "./no.js"; */',
    `import type { A } from './a.js';`,
    'import {',
    '  b,',
    `} from './b.js';`,
    `export const from = 'nowhere';`,
    `export * from './c.js';`,
  );

  t.deepEqual(importsOf(parseSource('src/raft/sample.ts', text)), [
    { specifier: './a.js', isTypeOnly: true, line: 2 },
    { specifier: './b.js', isTypeOnly: false, line: 3 },
    { specifier: './c.js', isTypeOnly: false, line: 7 },
  ]);
});
