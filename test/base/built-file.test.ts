/** Tests how the source is bundled on demand, and the options of a Piscina worker pool. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { Piscina } from 'piscina';
import { poolOptions } from '../../src/built-file.ts';
import { directoryOf } from '../support/directory.ts';

test('require() of ES modules is disabled in the threads of a pool, so they load the worker file with import()', async (t) => {
  const file = join(directoryOf(t), 'worker.mjs');
  writeFileSync(file, 'export default () => process.features.require_module;');
  const pool = new Piscina({ ...poolOptions(pathToFileURL(file)), maxThreads: 1 });
  t.teardown(() => pool.destroy());

  t.false(await pool.run(undefined));
});

test('a program can run the source from a working directory outside the clone @slow', async (t) => {
  const module = new URL('../../src/built-file.ts', import.meta.url);
  const program = `import('${module}').then(({ bundleSource }) => bundleSource())`;
  const options = { cwd: directoryOf(t), env: { ...process.env, BALSA_BUNDLED: '' } };

  await t.notThrowsAsync(promisify(execFile)(process.execPath, ['-e', program], options));
});
