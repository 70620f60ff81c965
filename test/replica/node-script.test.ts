import { execFile } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { builtFile } from '../../src/built-file.js';
import { openScript, writeBytecode } from '../../src/replica/node/node-script.js';
import { directoryOf } from '../directory.js';

const run = promisify(execFile);
const quoted = (path: string): string => JSON.stringify(builtFile(path));

const changes: Record<string, (paths: { script: string; bytecode: string }) => void> = {
  missing: ({ bytecode }) => rmSync(bytecode),
  empty: ({ bytecode }) => writeFileSync(bytecode, ''),
  damaged: ({ bytecode }) => writeFileSync(bytecode, readFileSync(bytecode).fill(0xff, 64)),
  'of another script with the same length': ({ script }) => writeFileSync(script, '2 + 1'),
};

for (const [what, change] of Object.entries(changes)) {
  test(`a script runs without bytecode that is ${what}`, (t) => {
    const script = join(directoryOf(t), 'script.js');
    writeFileSync(script, '1 + 2');
    change({ script, bytecode: writeBytecode(script) });

    const opened = openScript(script);

    t.is(opened.cachedDataRejected, undefined, 'V8 has not seen the bytecode');
    t.is(opened.runInThisContext(), 3);
  });
}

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
