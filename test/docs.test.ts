/**
 * The examples of the documentation, run as they stand there.
 *
 * All examples of a page use one `cluster`, one after the other. They need not import balsa. What
 * `console.log` prints has to be what the comment behind it says; `, then` is between lines. An
 * example whose first line names a file is that file: others can load it, and `recipes.test.ts`
 * runs it.
 */
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { formatWithOptions, promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { transform } from 'esbuild';
import { type Cluster, createCluster } from '../src/index.js';
import { directoryOf } from './directory.js';

interface Example {
  readonly line: number;
  readonly text: string;
}

interface Surroundings {
  readonly cluster: Cluster;
  readonly createCluster: typeof createCluster;
  readonly console: { log(...values: unknown[]): void };
}

function examplesOf(page: string): Example[] {
  return Array.from(page.matchAll(/^```[jt]s\n(.*?)^```$/gms), ({ index, 1: text = '' }) => {
    return { line: page.slice(0, index).split('\n').length + 1, text };
  });
}

/** The module of an example: its imports, and a function with all that follows. */
async function moduleOf(text: string): Promise<string> {
  const imports = /^import .*;$/gm;
  const heads = text.match(imports)?.join('\n') ?? '';
  const source = `${heads}\nexport default async ({ cluster, createCluster, console }) => {{
    ${text.replace(imports, '')}
  }};`;
  const { code } = await transform(source, { loader: 'ts', target: 'node20.19' });
  return code
    .replaceAll('"balsa"', `"${new URL('../src/index.js', import.meta.url)}"`)
    .replaceAll('"balsa/chaos"', `"${new URL('../src/lab/index.js', import.meta.url)}"`);
}

async function runAll(t: ExecutionContext, name: string): Promise<void> {
  const directory = directoryOf(t);
  const page = await readFile(new URL(`../../${name}`, import.meta.url), 'utf8');
  await using cluster = await createCluster();
  for (const { line, text } of examplesOf(page)) {
    const [, file] = /^\/\/ ([\w.-]+\.m?[jt]s)\n/.exec(text) ?? [];
    if (file) {
      const { code } = await transform(text, { loader: 'ts' });
      await writeFile(join(directory, file.replace(/ts$/, 'js')), code);
      continue;
    }
    const path = join(directory, `line-${line}.mjs`);
    await writeFile(path, await moduleOf(text));
    const { default: run } = (await import(pathToFileURL(path).href)) as {
      default: (surroundings: Surroundings) => Promise<void>;
    };
    const printed: string[] = [];
    const log = (...values: unknown[]): void => {
      printed.push(formatWithOptions({ breakLength: Number.POSITIVE_INFINITY }, ...values));
    };

    await t.notThrowsAsync(run({ cluster, createCluster, console: { log } }), `${name}:${line}`);

    const expected = Array.from(text.matchAll(/console\.log\(.*\);(?: }\))? *\/\/ (.*)$/gm));
    if (expected.length === 0) continue;
    const lines = expected.flatMap(([, comment = '']) => comment.split(', then '));
    t.deepEqual(printed, lines, `${name}:${line}`);
  }
}

for (const name of ['README.md', 'docs/guide.md', 'docs/errors.md', 'docs/laboratory.md']) {
  test.serial(`the examples of ${name} do what they say`, runAll, name);
}

test.serial('examples/embed.ts moves money while the leader dies, and loses none', async (t) => {
  const path = fileURLToPath(new URL('../examples/embed.js', import.meta.url));

  const { stdout } = await promisify(execFile)(process.execPath, [path], { timeout: 60_000 });

  t.deepEqual(stdout.trimEnd().split('\n').slice(-3), [
    'ann has 30, after 10 transfers',
    'bob has 70, after 10 transfers',
    'the session is over: undefined',
  ]);
});
