/** Tests that examples/bring-your-own-actor.js prints the expected output and then exits. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);
const program = new URL('../../examples/bring-your-own-actor.js', import.meta.url);

for (const [from, args] of [
  ['a file', [fileURLToPath(program)]],
  // Threads inherit these options.
  ['--eval', ['--input-type=module', '--eval', `import ${JSON.stringify(program.href)}`]],
] as const) {
  test(`the example, run from ${from}, supervises a custom actor through a crash`, async (t) => {
    const { stdout } = await run(process.execPath, args, { timeout: 20_000 });

    t.deepEqual(stdout.trimEnd().split('\n'), [
      'counter is ready (incarnation 1).',
      'The actor has counted 7 words so far.',
      'counter is down (reason: crashed).',
      'The pending request failed with RAFT_NODE_DOWN.',
      'The monitor was notified that incarnation 1 died.',
      'counter is ready (incarnation 2).',
      'After the restart, incarnation 2 still counts 7 words.',
      'counter is down (reason: normal).',
    ]);
  });
}
