/** Tests that the package includes the licenses of the third-party code that it bundles. */
import { readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import test from 'ava';
import * as notices from '../../build/notices.ts';
import { webPage } from '../../src/lab/check/page/web-page.ts';
import { embeddedIn } from './embedded.ts';
import { emptyProject, filesIn, root } from './project.ts';
import { sourcesOf } from './sources.ts';

const read = (...path: string[]): string => readFileSync(join(root, ...path), 'utf8');

const scripts = filesIn(join(root, 'lib')).filter((path) => /\.c?js$/.test(path));

/**
 * Finds packages from the script itself, as a cross-check of the build, which uses the metafile.
 */
function packagesIn(script: string): string[] {
  const names = sourcesOf(script).flatMap(
    (source) => /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1] ?? [],
  );
  return [...new Set(names)];
}

function licenceOf(name: string): string {
  const file = readdirSync(join(root, 'node_modules', name)).find((file) => /^licen/i.test(file));
  return read('node_modules', name, file ?? 'LICENSE')
    .replaceAll('\r\n', '\n')
    .trimEnd();
}

test('each script, and THIRD-PARTY-NOTICES.txt, has the full license of every package that it bundles', (t) => {
  const list = read('lib/THIRD-PARTY-NOTICES.txt');

  t.true(scripts.flatMap(packagesIn).includes('comlink'));
  for (const script of scripts) {
    for (const name of packagesIn(script)) {
      t.true(read('lib', script).includes(licenceOf(name)), `${name} in ${script}`);
      t.true(list.includes(licenceOf(name)), name);
    }
  }
  t.true(list.includes(licenceOf('uplot')));
  t.regex(read('lib/workers/replica-bundle.js'), /Copyright 20\d\d Google/);
});

test('a script includes the licenses of the worker threads and web pages that it embeds', (t) => {
  const shown = new Set<string>();

  for (const script of scripts) {
    const embedded = embeddedIn(script).join();
    for (const name of ['comlink', 'uplot'].filter((name) => embedded.includes(`== ${name} `))) {
      t.true(read('lib', script).includes(licenceOf(name)), `${name} in ${script}`);
      shown.add(name + extname(script));
    }
  }

  t.deepEqual([...shown].sort(), ['comlink.cjs', 'comlink.js', 'uplot.cjs', 'uplot.js']);
});

test('apart from worker threads and web pages, the only bundled package is jsonc-parser', (t) => {
  const others = scripts.filter((path) => !/^workers\/(?:replica|gateway)-/.test(path));

  t.true(others.includes('src/index.cjs'));
  t.deepEqual([...new Set(others.flatMap(packagesIn))], ['jsonc-parser']);
});

test('an HTML page that users save includes the licenses of the code that it embeds', (t) => {
  const content = { title: 'saved', data: null };
  const own = read('LICENSE').trimEnd();

  t.true(webPage('dashboard', content).includes(licenceOf('uplot')));
  for (const name of ['dashboard', 'history']) t.true(webPage(name, content).includes(own), name);
  t.true(read('.cache/bundles/web/report/page.css').includes(own));
  for (const file of ['page.js', 'page.css']) {
    t.true(read('.cache/bundles/web/dashboard', file).includes(licenceOf('uplot')), file);
  }
});

test('the build finds nested packages, and ignores packages whose code is not in the bundle', (t) => {
  const inputs = {
    'src/index.ts': { bytesInOutput: 1 },
    'node_modules/a/x.js': { bytesInOutput: 1 },
    'node_modules/a/lib/y.js': { bytesInOutput: 1 },
    'node_modules/a/node_modules/@b/c/z.js': { bytesInOutput: 1 },
    'node_modules/unused/x.js': { bytesInOutput: 0 },
  };

  t.deepEqual(notices.packagesIn([{ inputs }]), [
    'node_modules/a',
    'node_modules/a/node_modules/@b/c',
  ]);
});

test('the build copies a NOTICE file, and fails for a license that is missing or would break its comment', (t) => {
  const comment = (files: Record<string, string>): string =>
    notices.noticeComment([emptyProject(t, { 'package.json': '{ "name": "a" }', ...files })]);

  t.regex(comment({ 'LICENCE.md': 'the terms', NOTICE: 'the credit' }), /the terms\n\nthe credit/);
  t.throws(() => comment({}), { message: /^a has no licence file/ });
  t.throws(() => comment({ LICENSE: 'a */ b' }), { message: /would end its comment/ });
  t.throws(() => comment({ LICENSE: '</script>' }), { message: /would end its comment/ });
});
