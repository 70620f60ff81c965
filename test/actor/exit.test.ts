/**
 * Tests, in child processes, that supervisors and actor threads shut down cleanly. Idle actor
 * threads sleep in `Atomics.waitAsync()`.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);

test('a disposed supervisor leaves no thread, timer, port or listener behind @slow', async (t) => {
  const program = fileURLToPath(new URL('./fixtures/leaves-nothing.js', import.meta.url));

  // This rejects if the program does not exit and has to be killed.
  const { stdout, stderr } = await run(process.execPath, [program], { timeout: 20_000 });

  t.deepEqual(JSON.parse(stdout), []);
  t.is(stderr, '');
});

test('a thread cancels its Atomics.waitAsync() calls however it exits, because a pending one could crash Node.js 20 @slow', async (t) => {
  const program = fileURLToPath(new URL('./fixtures/open-waits.js', import.meta.url));

  const { stdout } = await run(process.execPath, [program], { timeout: 60_000 });

  const ends = ['crash', 'pause', 'host', 'guest exits', 'guest throws', 'exit'];
  t.is(stdout, ends.map((end) => `${end}: 0\n`).join(''));
});
