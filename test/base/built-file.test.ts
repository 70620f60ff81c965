/** Tests the options that `poolOptions()` sets for a Piscina worker pool. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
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
