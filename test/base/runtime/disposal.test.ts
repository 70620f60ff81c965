/**
 * Tests that disposal works when balsa is loaded into a separate VM context. The test runs a child
 * process, because ES modules in a VM context require a Node.js flag.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);

test("a cluster can be disposed in a separate VM context, such as Jest's", async (t) => {
  const program = fileURLToPath(new URL('./fixtures/context-of-its-own.ts', import.meta.url));
  const args = ['--experimental-vm-modules', '--no-warnings', program];

  const { stdout } = await run(process.execPath, args, { timeout: 30_000 });

  t.is(stdout, 'true', 'the symbols are those of the main context');
});
