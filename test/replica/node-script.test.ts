/**
 * Tests the V8 bytecode cache for the script that node threads run. The cache speeds up startup,
 * and must be ignored if it is invalid or untrusted.
 */
import { execFile } from 'node:child_process';
import { chmodSync, chownSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { moduleFile } from '../../src/built-file.ts';
import { openScript, writeBytecode } from '../../src/replica/node/node-script.ts';
import { directoryOf } from '../support/directory.ts';

const run = promisify(execFile);
const quoted = (path: string): string => JSON.stringify(moduleFile(path));

const changes: Record<string, (paths: { script: string; bytecode: string }) => void> = {
  missing: ({ bytecode }) => rmSync(bytecode),
  empty: ({ bytecode }) => writeFileSync(bytecode, ''),
  damaged: ({ bytecode }) => writeFileSync(bytecode, readFileSync(bytecode).fill(0xff, 64)),
  ...(process.platform !== 'win32' && {
    'writable by its group': ({ bytecode }) => chmodSync(bytecode, 0o664),
    'writable by everybody': ({ bytecode }) => chmodSync(bytecode, 0o646),
  }),
  // Only root can change a file's owner.
  ...(process.geteuid?.() === 0 && {
    'owned by another user': ({ bytecode }) => chownSync(bytecode, 12_345, 0),
  }),
  'for another script of the same length': ({ script }) => writeFileSync(script, '2 + 1'),
};

for (const [what, change] of Object.entries(changes)) {
  test(`the script still runs, without using the bytecode file, if that file is ${what}`, (t) => {
    const script = join(directoryOf(t), 'script.js');
    writeFileSync(script, '1 + 2', { mode: 0o644 });
    change({ script, bytecode: writeBytecode(script) });

    const opened = openScript(script);

    t.is(opened.cachedDataRejected, undefined, 'V8 has not seen the bytecode');
    t.is(opened.runInThisContext(), 3);
  });
}

test('a world-writable bytecode file is used if the script itself is world-writable too', (t) => {
  const script = join(directoryOf(t), 'script.js');
  writeFileSync(script, '1 + 2');
  for (const path of [script, writeBytecode(script)]) chmodSync(path, 0o666);

  t.false(openScript(script).cachedDataRejected);
});

/**
 * Runs statements in a process without source maps, and resolves to what they print. There,
 * `inThread` opens the script in a new thread, and resolves to whether V8 has used bytecode and to
 * the script's result.
 */
async function printedBy(statements: string, script = '', env = {}): Promise<string> {
  const opening = `import(${quoted('src/replica/node/node-script')}).then(({ openScript }) => {
    const script = openScript(${JSON.stringify(script)});
    const result = [script.cachedDataRejected === false, script.runInThisContext()];
    require('node:worker_threads').parentPort.postMessage(result.join());
  });`;
  const program = `import { once } from 'node:events';
    import { writeFileSync } from 'node:fs';
    import { Worker } from 'node:worker_threads';
    import { compileWhile, openScript } from ${quoted('src/replica/node/node-script')};
    const script = ${JSON.stringify(script)};
    const inThread = () =>
      once(new Worker(${JSON.stringify(opening)}, { eval: true, execArgv: [] }), 'message')
        .then(([result]) => result, (error) => error.name);
    ${statements}`;
  const words = ['--input-type=module', '-e', program];
  return (await run(process.execPath, words, { env, timeout: 60_000 })).stdout;
}

test('threads share one compilation of a script until the script changes @slow', async (t) => {
  const folder = directoryOf(t);
  const script = join(folder, 'script.js');
  writeFileSync(script, '1 + 2');

  const printed = await printedBy(
    `console.log(await compileWhile(inThread, script), await inThread());
    writeFileSync(script, '2 + 2');
    console.log(await compileWhile(inThread, script));`,
    script,
  );

  t.is(printed, 'true,3 true,3\nfalse,4\n');
  t.deepEqual(readdirSync(folder), ['script.js']);
});

test('a syntax error in the script is thrown in the worker thread, not in the thread that started it @slow', async (t) => {
  const script = join(directoryOf(t), 'script.js');
  writeFileSync(script, '1 +');

  t.is(
    await printedBy('console.log(await compileWhile(inThread, script))', script),
    'SyntaxError\n',
  );
});

test('a cluster shares bytecode among its nodes, unless BALSA_NO_BYTECODE is set @slow', async (t) => {
  const statements = `const { createCluster } = await import(${quoted('src/index')});
    const cluster = await createCluster({ size: 1 });
    console.log(String(await cluster.increment('k')), String(openScript().cachedDataRejected));
    await cluster.close();`;

  t.is(await printedBy(statements), '1 false\n');
  t.is(await printedBy(statements, '', { BALSA_NO_BYTECODE: '1' }), '1 undefined\n');
});

test('an in-memory cluster starts without loading zlib or perf_hooks @slow', async (t) => {
  // With `threads: 0`, the list also includes the modules that the nodes load.
  const statements = `const { createCluster } = await import(${quoted('src/index')});
    const cluster = await createCluster({ threads: 0 });
    await cluster.set('k', 1);
    console.log(process.moduleLoadList.filter((name) => / (zlib|perf_hooks)$/.test(name)).join());
    await cluster.close();`;

  t.is(await printedBy(statements), '\n');
});

test('a valid bytecode file is ignored if BALSA_NO_BYTECODE is set', async (t) => {
  const script = join(directoryOf(t), 'script.js');
  writeFileSync(script, '1 + 2');
  const program = `const nodeScript = await import(${quoted('src/replica/node/node-script')});
    nodeScript.writeBytecode(process.argv[1]);
    console.log(String(nodeScript.openScript(process.argv[1]).cachedDataRejected));`;
  const rejectedWith = async (BALSA_NO_BYTECODE: string): Promise<string> => {
    const args = ['--input-type=module', '-e', program, script];
    return (await run(process.execPath, args, { env: { BALSA_NO_BYTECODE } })).stdout;
  };

  t.deepEqual([await rejectedWith(''), await rejectedWith('1')], ['false\n', 'undefined\n']);
});

for (const flag of ['--import=node:os', '--no-opt']) {
  test(`a cluster starts in a program that is run with node -e and ${flag} @slow`, async (t) => {
    const program = `const { createCluster } = await import(${quoted('src/index')});
      const cluster = await createCluster({ size: 1 });
      console.log(String(await cluster.increment('k')));
      await cluster.close();`;

    const printed = await run(process.execPath, [flag, '--input-type=module', '-e', program]);

    t.deepEqual(printed, { stdout: '1\n', stderr: '' });
  });
}
