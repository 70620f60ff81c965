/**
 * Tests `balsa/test` when it is loaded by `import` or `require`, together with the main entry point
 * in either format.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { root, run } from './project.ts';
import { sourcesOf } from './sources.ts';

const loads = ['require', 'await import'];

async function evaluate(code: string): Promise<string> {
  const head = `const require = (await import('node:module')).createRequire(process.cwd() + '/');`;
  // Like Jest, Node.js cannot require an ES module with this flag.
  const flags = ['--no-experimental-require-module', '--input-type=module'];
  return (await run(root, process.execPath, ...flags, '-e', head + code)).stdout;
}

for (const load of loads) {
  test(`errors from ${load}('balsa/test') are instances of RaftError in both formats, and an HTML report is written @slow`, async (t) => {
    const page = join(directoryOf(t), 'failure.html');

    const printed = await evaluate(`
      const { simulate } = ${load}('balsa/test');
      const error = await simulate({ seed: 1, page: ${JSON.stringify(page)} }, async (sim) => {
        await sim.cluster.set('k', 1, { ttlMs: -1 });
      }).catch((error) => error);
      for (const { RaftError } of [require('balsa'), await import('balsa')]) {
        console.log(error instanceof RaftError, error.cause instanceof RaftError);
      }`);

    t.is(printed, 'true true\ntrue true\n');
    const script = readFileSync(join(root, '.cache/bundles/web/dashboard/page.js'), 'utf8');
    t.true(readFileSync(page, 'utf8').includes(script.slice(0, 200)));
  });

  soak(
    `CommonJS and ES module clients can both connect to a test cluster from ${load}('balsa/test')`,
    async (t) => {
      const printed = await evaluate(`
      const { createTestCluster } = ${load}('balsa/test');
      const cluster = await createTestCluster({ requestTimeoutMs: 120_000 });
      await cluster.set('k', 'served');
      for (const { connect } of [require('balsa'), await import('balsa')]) {
        const client = await connect({ name: cluster.options.name });
        console.log(await client.get('k'));
      }
      await cluster.close();`);

      t.is(printed, 'served\nserved\n');
    },
  );
}

test('the main entry point loads none of the testing tools', (t) => {
  const read = (name: string): string => readFileSync(join(root, 'lib/src', name), 'utf8');

  for (const door of ['index.js', 'index.cjs']) {
    const chunks = read(door).match(/chunk-\w+\.c?js/g) ?? [];
    const sources = chunks.flatMap((name) => sourcesOf(`src/${name}`));

    t.true(sources.some((path) => path.includes('/src/cluster/cluster.')));
    t.false(sources.some((path) => path.includes('/src/lab/')));
  }
});
