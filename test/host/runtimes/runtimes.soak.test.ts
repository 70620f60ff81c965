/**
 * Tests balsa in environments that change how promises work: zone.js, bluebird, Jest and
 * OpenTelemetry. Each environment runs the API tests that every kind of store must pass
 * (test/api/suite/), and random store, queue and cache calls whose results are checked against a
 * reference model (test/generated/).
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { build } from 'esbuild';
import { etcdOfFile, isEtcdInstalled, quickEtcd, urlOf } from '../../etcd/members.ts';
import { addPackages, installed, link, run } from '../../package/project.ts';
import { hangMs } from '../../support/hang.ts';
import { rotation } from '../../support/rotation.ts';
import { seedsOf } from '../../support/seeds.ts';

const etcd = etcdOfFile(quickEtcd);
const seeds = seedsOf('generated in other hosts', { quick: 1, full: 10 });

const subscribed = `
  const { subscribe, tracingChannel } = require('node:diagnostics_channel');
  const heard = new Set();
  tracingChannel('balsa:call').subscribe({ start() {}, asyncEnd: () => heard.add('call') });
  subscribe('balsa:event', () => heard.add('event'));
  afterAll(() => assert.equal(heard.size, 2));`;

/** The code that runs before balsa is loaded. Each test is called through `inHost`. */
const hosts = {
  'zone.js': `
    require('zone.js/node');
    Zone.assertZonePatched();
    // zone.js reports a rejection as unhandled even if a native await catches it, so ignore those.
    Zone[Zone.__symbol__('ignoreConsoleErrorUncaughtError')] = true;
    Zone[Zone.__symbol__('unhandledPromiseRejectionHandler')] = undefined;
    globalThis.inHost = (check) => Zone.current.fork({ name: 'request' }).run(check);`,
  bluebird: `globalThis.Promise = require('bluebird');`,
  Jest: subscribed,
  OpenTelemetry: `${subscribed}
    const { context, createContextKey } = require('@opentelemetry/api');
    const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
    context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    const key = createContextKey('test');
    globalThis.inHost = (check) => context.with(context.active().setValue(key, check), async () => {
      await check();
      assert.equal(context.active().getValue(key), check);
    });`,
};

const nodeTest = {
  prelude: `
    const { after, test } = require('node:test');
    globalThis.test = (title, check) => test(title, { timeout: ${hangMs / 2} }, check);
    globalThis.test.skip = test.skip;
    globalThis.afterAll = after;`,
  words: ['--test-reporter=spec', 'host.test.cjs'],
  passed: /^ℹ pass (\d+)/m,
};

const jest = {
  prelude: `jest.setTimeout(${hangMs / 2});`,
  words: ['node_modules/.bin/jest', '--config={ "testRegex": "host.test.cjs", "transform": {} }'],
  passed: /^Tests:.* (\d+) passed/m,
};

const fixture = (name: string) => fileURLToPath(new URL(`fixtures/${name}.ts`, import.meta.url));

for (const [host, setup] of Object.entries(hosts)) {
  test.serial(
    `the store API tests and the randomized model-based tests pass under ${host}`,
    async (t) => {
      const limitMs = hangMs * (1 + seeds.length);
      t.timeout(limitMs + hangMs);
      const { prelude, words, passed } = host === 'Jest' ? jest : nodeTest;
      const replacesPromise = host === 'zone.js' || host === 'bluebird';
      const plan = {
        seeds,
        replacesPromise,
        etcd: isEtcdInstalled ? urlOf(await etcd()) : undefined,
      };
      const cwd = await installed(t, {
        'host.test.cjs': `
        const assert = require('node:assert/strict');
        globalThis.plan = ${JSON.stringify(plan)};
        globalThis.inHost = (check) => check();
        ${prelude} ${setup}
        require('./suite.cjs');`,
      });
      await addPackages(cwd, 'runners');
      link(cwd, '@grpc/grpc-js');
      await build({
        entryPoints: [fixture('suite')],
        outfile: join(cwd, 'suite.cjs'),
        bundle: true,
        platform: 'node',
        alias: { ava: fixture('ava') },
        external: ['balsa'],
        // The bundle cannot find the source, whose checksum chooses the seeds.
        define: { 'process.env.BALSA_ROTATION': `'${rotation()}'` },
        logLevel: 'error',
      });

      // A loop of microtasks would outlast the time limits within the process.
      const limit = ['--foreground', '--signal=KILL', `${limitMs / 1_000}`];
      const { stdout, stderr } = await run(cwd, 'timeout', ...limit, process.execPath, ...words);

      t.true(Number(passed.exec(stdout + stderr)?.[1]) > 150, stdout + stderr);
    },
  );
}
