/**
 * Tests the code examples of every documentation page by running them exactly as they are printed.
 *
 * Each page gets its own process and directory. Its examples run in order, share one global
 * `cluster`, and don't need to import `createCluster`. The output of `console.log` must match the
 * comment after the call, where `, then` separates lines. An example whose first line names a file
 * is saved as that file: other examples can import it, and `recipes.both.test.ts` runs it.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { transformSync } from 'esbuild';
import { emptyProject, link, root } from '../package/project.ts';
import { hangMs } from '../support/hang.ts';
import { slow } from '../support/slow.ts';
import { soak, test } from '../support/soak.ts';
import { examplesOf, type Page, pages } from './markdown.ts';

/** Imports the modules that its arguments name, and prints what each has printed, as JSON. */
const runner = `
import { formatWithOptions } from 'node:util';
import { createCluster } from 'balsa';

Object.assign(globalThis, { createCluster, cluster: await createCluster() });
const printed = [];
console.log = (...values) => {
  printed.at(-1).push(formatWithOptions({ breakLength: Infinity }, ...values));
};
for (const name of process.argv.slice(2)) {
  printed.push([]);
  await import(name);
}
process.stdout.write(JSON.stringify(printed), () => process.exit());
`;

/** The packages that the adapter examples import. */
const frameworks = ['express', 'express-rate-limit', 'express-session', 'keyv', 'socket.io'];

const toJavaScript = { loader: 'ts', target: 'node26' } as const;
const timeout = hangMs;
/** Without `STORE_URL`, no example finds an etcd. */
const env = { TMPDIR: process.env['TMPDIR'] };

function expectedLines(text: string): string[] {
  const comments = text.matchAll(/console\.log\(.*\);(?: }\))? *\/\/ (.*)$/gm);
  return Array.from(comments).flatMap(([, comment = '']) => comment.split(', then '));
}

async function runAll(t: ExecutionContext, page: Page): Promise<void> {
  const cwd = emptyProject(t, { 'runner.js': runner });
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(root, join(cwd, 'node_modules/balsa'));
  for (const name of frameworks) link(cwd, name);
  const examples = examplesOf(page);
  for (const { line, text, isTypeScript, file = `line-${line}.js` } of examples) {
    const code = isTypeScript ? transformSync(text, toJavaScript).code : text;
    writeFileSync(join(cwd, file.replace(/ts$/, 'js')), code);
  }
  const parts = examples.filter(({ file }) => file === undefined);
  const words = ['runner.js', ...parts.map(({ line }) => `./line-${line}.js`)];

  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd, env, timeout });

  const printed: string[][] = JSON.parse(stdout);
  t.is(printed.length, parts.length);
  for (const [at, { line, text }] of parts.entries()) {
    const expected = expectedLines(text);
    if (expected.length > 0) t.deepEqual(printed[at], expected, `${page.path}:${line}`);
  }
}

/** The API reference is skipped, because its code blocks are declarations that cannot be run. */
const withExamples = pages.filter(
  (page) =>
    !page.path.startsWith('docs/reference/') &&
    examplesOf(page).some(({ file }) => file === undefined),
);

test('the search for examples covers the README and the subfolders of docs/', (t) => {
  const paths = withExamples.map(({ path }) => path);

  t.true(paths.includes('README.md') && paths.includes('docs/guide/keys.md'));
});

/** Each page costs a process and a cluster, so the other pages run only as soak tests. */
const firstPages = { 'README.md': slow(test.serial), 'docs/guide/keys.md': test.serial };

for (const page of withExamples) {
  const register = firstPages[page.path] ?? soak;
  register(`the examples of ${page.path} run and print the documented output`, runAll, page);
}

test.serial(
  'examples/embed.ts transfers money while the leader crashes, and ends with the correct balances @slow',
  async (t) => {
    const path = fileURLToPath(new URL('../../examples/embed.js', import.meta.url));

    const { stdout } = await promisify(execFile)(process.execPath, [path], { timeout });

    t.deepEqual(stdout.trimEnd().split('\n').slice(-3), [
      'ann has a balance of 30 after 10 transfers.',
      'bob has a balance of 70 after 10 transfers.',
      'After the session expired, reading it returns: undefined',
    ]);
  },
);
