/**
 * Tests authentication on the named pipes that a shared store uses on Windows. The test simulates
 * Windows on Linux, where a pipe's name becomes a socket in the working directory.
 */
import { execFile } from 'node:child_process';
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import test from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { hangMs } from '../../support/hang.ts';

/**
 * Copies the package, patched so that every thread believes that it runs on Windows. On Linux, a
 * pipe's name is the path of a socket file, so the hash in it is shortened to fit.
 */
function copyForWindows(to: string): void {
  cpSync('lib', join(to, 'lib'), { recursive: true, filter: (path) => !/\.(map|ts)$/.test(path) });
  cpSync('package.json', join(to, 'package.json'));
  symlinkSync(resolve('node_modules'), join(to, 'node_modules'), 'junction');
  for (const name of readdirSync(join(to, 'lib'), { recursive: true, encoding: 'utf8' })) {
    if (!/\.c?js$/.test(name)) continue;
    const path = join(to, 'lib', name);
    const text = readFileSync(path, 'utf8')
      .replace(/process\.\s*platform\b/g, '"win32"')
      .replace(/(?<=pipe\\\\balsa-\$\{[^}]*)\}/g, '.slice(48)}');
    writeFileSync(path, text);
  }
}

test('a client or host that does not know the secret in the data directory gets RAFT_ACCESS_DENIED @slow', async (t) => {
  const cwd = directoryOf(t);
  copyForWindows(cwd);
  const program = fileURLToPath(new URL('fixtures/on-pipes.ts', import.meta.url));

  const { stdout } = await promisify(execFile)(process.execPath, [program], {
    cwd,
    timeout: hangMs,
  });

  const denied = 'RAFT_ACCESS_DENIED';
  t.deepEqual(JSON.parse(stdout), {
    strangers: [denied, denied, denied, denied],
    guest: 1,
    signs: 2,
    left: [],
    impostor: denied,
    'impostor after a crash': denied,
    'asked by a stranger': 0,
    'asked by a program': 1,
  });
});
