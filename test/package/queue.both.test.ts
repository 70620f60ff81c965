/**
 * Tests the `balsa/queue` entry point in the built package, which shares no file with the main
 * library. Each of the two can be loaded with `import` or `require`. Virtual time is the simulated
 * clock of `simulate()`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { soak, test } from '../support/soak.ts';
import { root, run, unpacked } from './project.ts';
import { sourcesOf } from './sources.ts';

/** Resolves to `2 1 true`. */
const program = `async function tryQueue(store) {
  const queue = openQueue(store, 'mails');
  await queue.schedule('yearly', '0 0 1 1 *');
  await store.transaction((tx) => queue.add({ to: 'ann' }, { tx, delayMs, backoffMs: delayMs }));
  let worker;
  const attempt = await new Promise((resolve) => {
    worker = queue.work(async (job) => {
      if (job.attempt === 1) throw new Error('not yet');
      await job.finish((tx) => tx.increment('sent'));
      resolve(job.attempt);
    });
  });
  await worker.close();
  const refusal = await queue.add(1, { priority: 'high' }).catch((error) => error);
  return [attempt, await store.get('sent'), refusal instanceof RaftError].join(' ');
}`;

const loaders = { require: 'require', import: 'await import' };

for (const [own, other] of [
  ['import', 'import'],
  ['require', 'require'],
  ['import', 'require'],
  ['require', 'import'],
] as const) {
  soak(
    `a queue loaded by ${own} works on a store loaded by ${other}, in real and in virtual time`,
    async (t) => {
      const app = `const require = (await import('node:module')).createRequire(import.meta.url);
      const { openQueue } = ${loaders[own]}('balsa/queue');
      const { openStore, RaftError } = ${loaders[other]}('balsa');
      const { simulate } = ${loaders[other]}('balsa/test');
      let delayMs = 1;
      ${program}
      const store = await openStore({ size: 1, requestTimeoutMs: 60_000 });
      console.log(await tryQueue(store));
      await store.close();
      delayMs = 60_000;
      let found;
      await simulate({ seed: 1, faults: 'none' }, async (sim) => {
        found = await sim.run('app', tryQueue);
      });
      console.log(found);`;
      const cwd = await unpacked(t, { 'app.js': app });

      // Like Jest, Node.js cannot require an ES module with this flag.
      const printed = await run(
        cwd,
        process.execPath,
        '--no-experimental-require-module',
        'app.js',
      );

      t.deepEqual(printed, { stdout: '2 1 true\n2 1 true\n', stderr: '' });
    },
  );
}

test("the queue bundle contains no store code, and the main bundle does not contain the queue's cron parser", (t) => {
  const read = (name: string): string => readFileSync(join(root, `lib/src/${name}`), 'utf8');

  for (const extension of ['js', 'cjs']) {
    const sources = sourcesOf(`src/queue.${extension}`).join();
    t.regex(sources, /src\/features\/queue\//);
    t.notRegex(sources, /src\/(?:client|cluster|etcd)\//);
    const chunks = read(`index.${extension}`).match(/chunk-\w+\.c?js/g) ?? [];
    t.true(chunks.length > 0);
    for (const chunk of chunks) t.false(read(chunk).includes('"croner"'), chunk);
  }
});
