/** Tests that stack traces from the installed package point to its TypeScript sources. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { soak, test } from '../support/soak.ts';
import { filesIn, root, run, unpacked } from './project.ts';

/** Prints the stack of a call in a node, and that of an error of the library. */
const program = `(async () => {
  const { pathToFileURL } = await import('node:url');
  const options = { size: 1, stateMachine: pathToFileURL('machine.js') };
  const more = JSON.parse(process.argv[2], (key, value) =>
    key === 'worker' ? pathToFileURL(value) : value);
  const cluster = await createCluster({ ...options, ...more });
  const { result: node } = await cluster.submit(1);
  await cluster.close();
  const { stack: library } = await createCluster({ size: 99 }).catch((error) => error);
  console.log(JSON.stringify({ node, library }));
})();`;

const files = {
  'app.js': `import { createCluster } from 'balsa';${program}`,
  'app.cjs': `const { createCluster } = require('balsa');${program}`,
  'machine.js': `export const createStateMachine = () =>
    ({ apply: () => new Error().stack, query() {}, snapshot: () => [], restore() {} });`,
};

/** Returns the source line of the first stack frame in balsa. */
function firstLineOf(stack: string): string {
  const [, path, line] = /node_modules\/balsa\/(\S+):(\d+):\d+/.exec(stack) ?? [];
  if (!path?.endsWith('.ts')) return stack;
  return readFileSync(join(root, path), 'utf8').split('\n')[Number(line) - 1] ?? '';
}

soak(
  'with --enable-source-maps, stack traces of a node and of the library name the source line',
  async (t) => {
    const cwd = await unpacked(t, files);
    const worker = 'node_modules/balsa/lib/workers/replica-bundle.js';

    for (const [app, options] of [
      ['app.js', {}],
      ['app.js', { threads: 0 }],
      ['app.js', { worker }],
      ['app.cjs', {}],
    ] as const) {
      const words = ['--enable-source-maps', app, JSON.stringify(options)];
      const { stdout } = await run(cwd, process.execPath, ...words);

      const { node, library } = JSON.parse(stdout) as { node: string; library: string };
      t.regex(firstLineOf(node), /^[^\n]*\.apply\([^\n]*$/, `${words}`);
      // The library in CommonJS has no maps.
      if (app === 'app.cjs') continue;
      t.regex(firstLineOf(library), /^[^\n]*new RaftError\([^\n]*$/, `${words}`);
      t.notRegex(node + library, /balsa\/lib\//, `${words}`);
    }

    const flags = ['--enable-source-maps', '--disallow-code-generation-from-strings'];
    await t.notThrowsAsync(run(cwd, process.execPath, ...flags, 'app.js', '{}'));
  },
);

test('each ES module and worker bundle refers to a source map whose sources exist in the repository', (t) => {
  const lib = join(root, 'lib');
  const scripts = filesIn(lib).filter((path) => /\.c?js$/.test(path));

  for (const script of scripts) {
    const text = readFileSync(join(lib, script), 'utf8');
    const named = Array.from(text.matchAll(/\/\/# sourceMappingURL=(.*)/g), ([, name]) => name);
    if (/^src\/(?:.*\.cjs$|grpc\/)/.test(script)) {
      t.deepEqual([named, existsSync(join(lib, `${script}.map`))], [[], false], script);
      continue;
    }
    t.deepEqual(named, [`${script.split('/').at(-1)}.map`]);
    const { sources } = JSON.parse(readFileSync(join(lib, `${script}.map`), 'utf8'));
    for (const source of sources as string[]) {
      t.true(existsSync(join(lib, script, '..', source)) && !source.includes('/.cache/'), source);
    }
  }
});

test('the built scripts are not minified, so they are readable without source maps', (t) => {
  const lib = join(root, 'lib');

  for (const script of filesIn(lib).filter((path) => /\.c?js$/.test(path))) {
    const lines = readFileSync(join(lib, script), 'utf8').split('\n');
    t.true(lines.some((line) => line.startsWith('  ')) || lines.length < 40, script);
    t.true(
      lines.every((line) => line.length < 1_000),
      script,
    );
  }
});
