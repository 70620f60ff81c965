/** Tests, in a child process, that a supervisor and its actor threads shut down cleanly. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);

test('a disposed supervisor leaves no thread, timer, port or listener behind @slow', async (t) => {
  const program = fileURLToPath(new URL('./fixtures/leaves-nothing.ts', import.meta.url));

  // This rejects if the program does not exit and has to be killed.
  const { stdout, stderr } = await run(process.execPath, [program], { timeout: 20_000 });

  t.deepEqual(JSON.parse(stdout), []);
  t.is(stderr, '');
});
