/**
 * The suites of Keyv and abstract-level, on the package as users install it.
 *
 * They are in test/projects/suites, and are no devDependencies: the suite of Keyv brings a native database
 * with an install script, which it does not use.
 */
import test, { type ExecutionContext } from 'ava';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../../etcd/members.js';
import { addPackages, installed, run } from '../../package/project.js';

const opening = `
const { url, splitBatches } = require('./store.json');
const options = { requestTimeoutMs: 60000 };
const opening = url ? openStore(url, options) : openStore(options);`;

const files = {
  'package.json': '{ "type": "module", "private": true }',
  'keyv.test.js': `import { createRequire } from 'node:module';
    import suite, { keyvIteratorTests } from '@keyv/test-suite';
    import { openStore } from 'balsa';
    import { KeyvStore } from 'balsa/keyv';
    import Keyv from 'keyv';
    import * as test from 'vitest';
    const require = createRequire(import.meta.url);
    ${opening}
    const store = await opening;
    test.afterAll(() => store.close());
    for (const bytesMax of [undefined, 2 ** 20]) {
      test.describe('bytesMax: ' + bytesMax, () => {
        suite(test, Keyv, () => new KeyvStore(store, { bytesMax }));
        keyvIteratorTests(test, Keyv, () => new KeyvStore(store, { bytesMax }));
      });
    }`,
  'level.cjs': `const { openStore } = require('balsa');
    const { BalsaLevel } = require('balsa/level');
    const test = require('tape');
    ${opening}
    let count = 0;
    opening.then((store) => {
      test.onFinish(() => store.close());
      const factory = (options) =>
        new BalsaLevel(store, { ...options, splitBatches, namespace: String(++count) });
      require('abstract-level/test')({ test, factory });
    });`,
};

const etcd = etcdOfFile(quickEtcd);

async function runSuites(t: ExecutionContext, store: object): Promise<void> {
  t.timeout(600_000);
  const cwd = await installed(t, { ...files, 'store.json': JSON.stringify(store) });
  await addPackages(cwd, 'suites');
  const vitest = 'node_modules/vitest/vitest.mjs run --reporter=json --testTimeout=60000';

  const keyv = await run(cwd, process.execPath, ...vitest.split(' '), '--hookTimeout=60000');
  const level = await run(cwd, process.execPath, 'level.cjs');

  t.like(JSON.parse(keyv.stdout), { numTotalTests: 84, numPassedTests: 84 });
  t.deepEqual(level.stdout.match(/^not ok.*|.*# (?:skip|todo).*/gim), null);
  t.regex(level.stdout, /^# tests \d{4}\n# pass +\d{4}\n\n# ok$/m);
  t.log(level.stdout.match(/^# pass .*/m)?.[0]);
}

test.serial('the suites of Keyv and Level pass on a cluster', runSuites, {});

// The suite of Level has a batch of 256 keys, and one write of etcd has at most 128.
withEtcd('the suites of Keyv and Level pass on etcd, with splitBatches', async (t) => {
  await runSuites(t, { url: urlOf(await etcd()), splitBatches: true });
});
