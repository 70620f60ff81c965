/**
 * Tests `balsa compile`, which saves V8 bytecode to speed up the start of nodes. The tests use a
 * copy of the package, because bytecode in the checkout would affect other tests.
 */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { moduleFile } from '../../src/built-file.ts';
import { emptyProject, filesIn, link, manifest, root, run } from '../package/project.ts';
import { soak, test } from '../support/soak.ts';

function copyOfPackage(t: ExecutionContext): string {
  const cwd = emptyProject(t);
  for (const name of ['lib', 'package.json']) {
    cpSync(join(root, name), join(cwd, name), { recursive: true });
  }
  for (const name of Object.keys(manifest.dependencies)) link(cwd, name);
  return cwd;
}

function bytecodeIn(folder: string): string[] {
  return filesIn(join(folder, 'lib')).filter((name) => name.endsWith('.bytecode'));
}

test('the built package contains no bytecode, and balsa compile writes a bytecode file that V8 accepts', async (t) => {
  const cwd = copyOfPackage(t);
  const nodeScript = JSON.stringify(moduleFile('src/replica/node/node-script'));
  const program = `const { openScript } = await import(${nodeScript});
    const { createCluster } = await import('balsa');
    const cluster = await createCluster({ size: 1 });
    const { cachedDataRejected } = openScript('lib/workers/replica-bundle.js');
    console.log(JSON.stringify([cachedDataRejected, await cluster.increment('k')]));
    await cluster.close();`;
  t.deepEqual(bytecodeIn(cwd), []);

  const compiled = await run(cwd, process.execPath, 'lib/src/cli/main.js', 'compile');

  t.is(bytecodeIn(cwd).length, 1);
  t.regex(
    compiled.stdout,
    /^Saved the bytecode to .*my app.lib.workers.replica-bundle\.js\..*\.bytecode\n$/,
  );
  const { stdout } = await run(cwd, process.execPath, '--input-type=module', '-e', program);
  t.is(stdout, '[false,1]\n');
});

soak(
  'if balsa compile fails, it gives the reason and explains that balsa works without bytecode',
  async (t) => {
    const cwd = copyOfPackage(t);
    rmSync(join(cwd, 'lib/workers/replica-bundle.js'));

    await t.throwsAsync(run(cwd, process.execPath, 'lib/src/cli/main.js', 'compile'), {
      message: /RAFT_STORAGE_FAILED: Cannot save the bytecode.*ENOENT.*works without it/,
    });
  },
);
