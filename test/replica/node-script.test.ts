import { execFile } from 'node:child_process';
import { chmodSync, chownSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { builtFile } from '../../src/built-file.js';
import { openScript, writeBytecode } from '../../src/replica/node/node-script.js';
import { directoryOf } from '../support/directory.js';

const run = promisify(execFile);
const quoted = (path: string): string => JSON.stringify(builtFile(path));

const changes: Record<string, (paths: { script: string; bytecode: string }) => void> = {
  missing: ({ bytecode }) => rmSync(bytecode),
  empty: ({ bytecode }) => writeFileSync(bytecode, ''),
  damaged: ({ bytecode }) => writeFileSync(bytecode, readFileSync(bytecode).fill(0xff, 64)),
  ...(process.platform !== 'win32' && {
    'writable by its group': ({ bytecode }) => chmodSync(bytecode, 0o664),
    'writable by everybody': ({ bytecode }) => chmodSync(bytecode, 0o646),
  }),
  // Only root can give a file away.
  ...(process.geteuid?.() === 0 && {
    'owned by another user': ({ bytecode }) => chownSync(bytecode, 12_345, 0),
  }),
  'of another script with the same length': ({ script }) => writeFileSync(script, '2 + 1'),
};

for (const [what, change] of Object.entries(changes)) {
  test(`a script runs without bytecode that is ${what}`, (t) => {
    const script = join(directoryOf(t), 'script.js');
    writeFileSync(script, '1 + 2', { mode: 0o644 });
    change({ script, bytecode: writeBytecode(script) });

    const opened = openScript(script);

    t.is(opened.cachedDataRejected, undefined, 'V8 has not seen the bytecode');
    t.is(opened.runInThisContext(), 3);
  });
}

test('bytecode may be writable by those who can also change the script', (t) => {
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
  const opening = `import(${quoted('src/replica/node/node-script.js')}).then(({ openScript }) => {
    const script = openScript(${JSON.stringify(script)});
    const result = [script.cachedDataRejected === false, script.runInThisContext()];
    require('node:worker_threads').parentPort.postMessage(result.join());
  });`;
  const program = `import { once } from 'node:events';
    import { writeFileSync } from 'node:fs';
    import { Worker } from 'node:worker_threads';
    import { compileWhile, openScript } from ${quoted('src/replica/node/node-script.js')};
    const script = ${JSON.stringify(script)};
    const inThread = () =>
      once(new Worker(${JSON.stringify(opening)}, { eval: true, execArgv: [] }), 'message')
        .then(([result]) => result, (error) => error.name);
    ${statements}`;
  const words = ['--input-type=module', '-e', program];
  return (await run(process.execPath, words, { env, timeout: 60_000 })).stdout;
}

test('threads share one compilation for as long as the script is unchanged @slow', async (t) => {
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

test('a script that does not compile fails in its thread, and not in the caller @slow', async (t) => {
  const script = join(directoryOf(t), 'script.js');
  writeFileSync(script, '1 +');

  t.is(
    await printedBy('console.log(await compileWhile(inThread, script))', script),
    'SyntaxError\n',
  );
});

test('a cluster shares the bytecode of its nodes, unless BALSA_NO_BYTECODE is set @slow', async (t) => {
  const statements = `const { createCluster } = await import(${quoted('src/index.js')});
    const cluster = await createCluster({ size: 1 });
    console.log(String(await cluster.increment('k')), String(openScript().cachedDataRejected));
    await cluster.close();`;

  t.is(await printedBy(statements), '1 false\n');
  t.is(await printedBy(statements, '', { BALSA_NO_BYTECODE: '1' }), '1 undefined\n');
});

test('a cluster in memory starts without loading zlib or perf_hooks @slow', async (t) => {
  // With `threads: 0`, the list has the modules of the nodes, too.
  const statements = `const { createCluster } = await import(${quoted('src/index.js')});
    const cluster = await createCluster({ threads: 0 });
    await cluster.set('k', 1);
    console.log(process.moduleLoadList.filter((name) => / (zlib|perf_hooks)$/.test(name)).join());
    await cluster.close();`;

  t.is(await printedBy(statements), '\n');
});

test('BALSA_NO_BYTECODE leaves good bytecode unused', async (t) => {
  const script = join(directoryOf(t), 'script.js');
  writeFileSync(script, '1 + 2');
  const program = `const nodeScript = await import(${quoted('src/replica/node/node-script.js')});
    nodeScript.writeBytecode(process.argv[1]);
    console.log(String(nodeScript.openScript(process.argv[1]).cachedDataRejected));`;
  const rejectedWith = async (BALSA_NO_BYTECODE: string): Promise<string> => {
    const args = ['--input-type=module', '-e', program, script];
    return (await run(process.execPath, args, { env: { BALSA_NO_BYTECODE } })).stdout;
  };

  t.deepEqual([await rejectedWith(''), await rejectedWith('1')], ['false\n', 'undefined\n']);
});

for (const flag of ['--import=node:os', '--no-opt']) {
  test(`a node starts in a program that is a text and has ${flag} @slow`, async (t) => {
    const program = `const { createCluster } = await import(${quoted('src/index.js')});
      const cluster = await createCluster({ size: 1 });
      console.log(String(await cluster.increment('k')));
      await cluster.close();`;

    const printed = await run(process.execPath, [flag, '--input-type=module', '-e', program]);

    t.deepEqual(printed, { stdout: '1\n', stderr: '' });
  });
}
