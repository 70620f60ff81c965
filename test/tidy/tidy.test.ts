/**
 * Tests the source code conventions that the compiler and the linter cannot enforce: which modules
 * may import which, where real clocks, randomness and asynchronous code are allowed, and how files
 * are named and begin. The later tests check the rules themselves on samples. Formatting rules are
 * in biome.json.
 *
 * Code gets time from a `Clock` and random numbers from a seeded `Prng`, so that simulations can
 * reproduce a run. The import table is in tables.ts.
 */

import test from 'ava';
import * as rules from './rules.ts';
import { importsOf, parseSource, readSources, type SourceFile } from './source.ts';
import { importTable } from './tables.ts';

/** The files that may use real clocks and timers directly. */
const ownClocks = [
  'src/features/shared/ambient.ts',
  'src/base/time/clock.ts',
  'src/base/time/real-timers.ts',
  'src/base/time/thread-time.ts',
  'src/base/time/fake-time.ts',
  'src/replica/node/node.ts',
  'src/lab/test/ambient/self-check.ts',
];

/** The files that may use real randomness, for default seeds and unguessable names. */
const ownChance = [
  'src/base/system/node-sockets.ts',
  'src/base/system/node-system.ts',
  'src/cluster/options.ts',
  'src/cli/sim/sim.ts',
  'src/lab/live/request-guard.ts',
  'src/features/shared/ambient.ts',
];

/** The files that use a public, stored or transmitted field named `answer` or `answers`. */
const answerFields = [
  // `Delivered.answer` of balsa/actor
  'src/actor/messages/message-actor.ts',
  'src/actor/messages/messenger.ts',
  'src/cluster/operators/operator-sessions.ts',
  'src/replica/node/node-calls.ts',
  // `details.answer` of an error from etcd
  'src/base/errors.ts',
  'src/etcd/failure.ts',
  // The sessions in a snapshot
  'src/state-machine/digest/state-digest.ts',
  'src/state-machine/sessions/session-table.ts',
  'src/state-machine/sessions/session.ts',
  // The dashboard's `POST /store`
  'src/lab/live/store/store-view.ts',
  'src/lab/recording/store-view.ts',
];

/** Simulators that only tests use. They must be as deterministic as those in src/. */
const isTestSimulator = (path: string): boolean =>
  /^test\/lab\/sim\/(?:sharing|ownership|directories|system)\//.test(path);

/** Code that also runs in virtual time, and therefore must not defer any work. */
const isPure = (path: string): boolean =>
  isTestSimulator(path) ||
  (/^src\/(?:raft|network|storage|lab\/sim)\//.test(path) && !path.startsWith('src/network/live/'));

/** The files that make up the loop of a replica. */
const replicaLoop = [
  'src/replica/replica.ts',
  'src/replica/components.ts',
  'src/replica/frame-router.ts',
  'src/replica/known-leader.ts',
  'src/replica/ready-processor.ts',
];

/** No message may interleave here (docs/internals/invariants.md). */
const isSynchronous = (path: string): boolean =>
  path.startsWith('src/raft/') || replicaLoop.includes(path);

const root = new URL('../../', import.meta.url);
const isCode = (path: string): boolean =>
  /^(?:src|workers|web|test|benchmarks|examples|build)\/.*\.ts$/.test(path);
const isProduct = (path: string): boolean =>
  /^(?:src|workers)\/.*\.ts$/.test(path) || isTestSimulator(path);

interface Held {
  readonly title: string;
  readonly rule: rules.Rule;
  readonly where: (path: string) => boolean;
}

const held: readonly Held[] = [
  {
    title: 'each module imports only what its row in the import table allows',
    rule: rules.importsFollow(importTable),
    where: isCode,
  },
  {
    title: 'source code gets time and timers only through a Clock',
    rule: rules.noOwnClock,
    where: (path) => isProduct(path) && !ownClocks.includes(path),
  },
  {
    title: 'source code gets random numbers only through a Prng',
    rule: rules.noOwnChance,
    where: (path) => isProduct(path) && !ownChance.includes(path),
  },
  {
    title: 'only base/runtime/platform.ts checks which platform the code runs on',
    rule: rules.noOwnPlatform,
    where: (path) => isProduct(path) && path !== 'src/base/runtime/platform.ts',
  },
  {
    title: 'only base/copies.ts registers symbols, apart from the public `deletion`',
    rule: rules.noOwnRegisteredSymbol,
    where: (path) =>
      isProduct(path) && !['src/base/copies.ts', 'src/api/basic-store.ts'].includes(path),
  },
  {
    title: 'source code avoids uses of the global Promise that break if a library replaces it',
    rule: rules.noGlobalPromise,
    where: isProduct,
  },
  {
    title:
      'modules that run in virtual time never defer work with nextTick, setImmediate or microtasks',
    rule: rules.noLater,
    where: isPure,
  },
  {
    title: 'the Raft core and the replica loop use no promises or await',
    rule: rules.noPromise,
    where: isSynchronous,
  },
  {
    title: 'every source file begins with a comment',
    rule: rules.beginsWithComment,
    where: isProduct,
  },
  {
    title: 'identifiers say "response", not "answer" or "reply"',
    rule: rules.oneWordForResponse,
    where: (path) => path.startsWith('src/') && !answerFields.includes(path),
  },
  { title: 'no file or folder has a vague name', rule: rules.noVagueName, where: isProduct },
];

const files = readSources(root, /\.ts$/);

for (const { title, rule, where } of held) {
  test(title, (t) => {
    const findings = files.filter(({ path }) => where(path)).flatMap(rule);

    t.deepEqual(findings, []);
  });
}

test("the scan finds the project's files, skips build output, and applies each rule to at least one file", (t) => {
  for (const path of [
    'src/base/errors.ts',
    'src/raft/index.ts',
    'test/tidy/tidy.test.ts',
    ...replicaLoop,
  ]) {
    t.true(
      files.some((file) => file.path === path),
      path,
    );
  }
  t.false(files.some(({ path }) => /(?:^|\/)(?:node_modules|\.cache)\//.test(path)));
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

/** Builds the text of a sample file from its lines. */
const lines = (...text: string[]): string => `${text.join('\n')}\n`;

test('the import rule reports forbidden imports, and distinguishes type-only imports', (t) => {
  const rule = rules.importsFollow({
    raft: [],
    storage: ['raft (types)', 'base/errors'],
    cli: ['*'],
  });
  const inStorage = (text: string): number => count(rule, text, 'src/storage/sample.ts');

  t.is(inStorage(`import { RaftError } from '../base/errors.js';`), 0);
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
  t.is(count(rule, `import { RaftError } from '../base/errors.js';`), 1);
  t.is(count(rule, '', 'src/strange/sample.ts'), 1);
  const oneFile = rules.importsFollow({ 'state-machine': ['raft/quorum'] });
  t.is(count(oneFile, `import '../raft/quorum.js';`, 'src/state-machine/sample.ts'), 0);
  t.is(count(oneFile, `import '../raft/raft.js';`, 'src/state-machine/sample.ts'), 1);
  t.is(count(rule, `import '../strange/sample.js';`, 'src/cli/sample.ts'), 0);
  t.is(count(rule, `import '../../test/model.js';`, 'src/storage/sample.ts'), 1);
});

test('the import table lets no module import the CLI, and lets raft, base/errors and base/prng import nothing', (t) => {
  for (const [module, allowed] of Object.entries(importTable)) {
    t.false(allowed.includes('cli'), module);
  }
  for (const module of ['raft', 'base/errors', 'base/prng']) t.deepEqual(importTable[module], []);
});

test('in src/, only cluster/ imports old-formats/, including for types', (t) => {
  const importers = files
    .filter(({ path }) => path.startsWith('src/') && !path.startsWith('src/old-formats/'))
    .filter((file) => importsOf(file).some(({ specifier }) => specifier.includes('/old-formats/')))
    .map(({ path }) => path.split('/')[1]);

  t.deepEqual([...new Set(importers)], ['cluster']);
});

test('the clock, randomness and async rules report uses in code, but not in comments or strings', (t) => {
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

test('a file without a header comment, and a vague name such as utils, are reported', (t) => {
  t.is(count(rules.beginsWithComment, lines('#!/usr/bin/env node', '/** A job. */')), 0);
  t.is(count(rules.beginsWithComment, lines(`import './a.js';`, '/** A job. */')), 1);
  for (const path of ['src/utils.ts', 'src/common/log.ts', 'src/raft/log-manager.ts']) {
    t.is(count(rules.noVagueName, '', path), 1, path);
  }
  for (const path of ['src/metadata.ts', 'src/data-directory.ts']) {
    t.is(count(rules.noVagueName, '', path), 0, path);
  }
});

test('"answer" and "reply" are reported in identifiers, except in public names', (t) => {
  t.is(count(rules.oneWordForResponse, 'this.#replies.send(keptAnswer, onReply);'), 3);
  t.is(count(rules.oneWordForResponse, `sim.loseReply('reply'); replay(replica); // answer`), 0);
});

test('parseSource() distinguishes code from comments, strings and regular expressions', (t) => {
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

test('importsOf() lists imports and re-exports with their line numbers', (t) => {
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
