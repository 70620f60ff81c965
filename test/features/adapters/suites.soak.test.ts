/**
 * Tests the installed package with the official test suites of Keyv and abstract-level.
 *
 * The suites are installed from test/projects/suites instead of being devDependencies, because
 * Keyv's suite depends on a native database with an install script, which it does not use. That
 * suite supports only Keyv 5.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { etcdOfFile, quickEtcd, urlOf, withEtcd } from '../../etcd/members.ts';
import { addPackages, installed, run } from '../../package/project.ts';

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
        suite(test, Keyv, () => new KeyvStore(store, { namespace: 'default', bytesMax }));
        keyvIteratorTests(test, Keyv, () => new KeyvStore(store, { namespace: 'default', bytesMax }));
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
  const vitest = 'node_modules/vitest/vitest.mjs run --reporter=json --outputFile=keyv.json';
  const limits = ['--testTimeout=60000', '--hookTimeout=60000'];

  await run(cwd, process.execPath, ...vitest.split(' '), ...limits);
  const level = await run(cwd, process.execPath, 'level.cjs');

  const keyv = JSON.parse(readFileSync(join(cwd, 'keyv.json'), 'utf8'));
  t.like(keyv, { numTotalTests: 84, numPassedTests: 84 });
  t.deepEqual(level.stdout.match(/^not ok.*|.*# (?:skip|todo).*/gim), null);
  t.regex(level.stdout, /^# tests \d{4}\n# pass +\d{4}\n\n# ok$/m);
  t.log(level.stdout.match(/^# pass .*/m)?.[0]);
}

test.serial('the Keyv and abstract-level test suites pass on an embedded cluster', runSuites, {});

// Level's suite writes a batch of 256 keys, but one etcd write is limited to 128.
withEtcd('the Keyv and abstract-level test suites pass on etcd, with splitBatches', async (t) => {
  await runSuites(t, { url: urlOf(await etcd()), splitBatches: true });
});
