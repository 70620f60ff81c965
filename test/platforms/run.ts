/**
 * Runs the smoke test (fixtures/tour.ts) on one platform, against the packed package:
 *
 *     node test/platforms/run.ts node|bun|deno|arm64 [STEP...]
 *
 * `node` uses the Node.js that runs this file. `arm64` needs the Debian packages qemu-user,
 * libstdc++6-arm64-cross and libatomic1-arm64-cross. It cleans up even after a signal.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, openSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { installed } from '../package/project.ts';
import { directoryOf, type Lifetime } from '../support/directory.ts';
import { platforms } from './platforms.ts';

/** The deep run has no time limit for a step, but a tour that hangs must end. */
const minutesMax = 30;

const [name = '', ...steps] = process.argv.slice(2);
if (!Object.hasOwn(platforms, name)) {
  console.error(`there is no platform '${name}'; expected ${Object.keys(platforms).join(', ')}`);
  process.exit(2);
}

const teardowns: (() => void)[] = [];
const t: Lifetime = { teardown: (run) => void teardowns.unshift(run) };
process.on('exit', () => {
  for (const run of teardowns) run();
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1));

const folder = directoryOf(t);
const { command, env, ...plan } = await platforms[name](folder);
const cwd = join(folder, 'my app');
renameSync(await installed(t), cwd);
cpSync(fileURLToPath(new URL('fixtures', import.meta.url)), cwd, { recursive: true });
writeFileSync(join(cwd, 'plan.json'), JSON.stringify(plan));

const log = join(folder, 'log');
const output = openSync(log, 'a');
const tour = spawn(command[0], [...command.slice(1), 'tour.ts', ...steps], {
  cwd,
  env: { ...process.env, TMPDIR: folder, NODE_EXTRA_CA_CERTS: '', NO_COLOR: '1', ...env },
  stdio: ['ignore', output, output],
  detached: true,
});
t.teardown(() => {
  try {
    process.kill(-(tour.pid as number), 'SIGKILL');
  } catch {
    // The tour has ended, with all of its processes.
  }
  console.log(readFileSync(log, 'utf8').trimEnd());
});
const late = (): void => {
  console.error(`the tour has not ended within ${minutesMax} minutes`);
  process.exit(1);
};
setTimeout(late, minutesMax * 60_000).unref();
const [exitCode] = await once(tour, 'exit');
// A runtime may also exit with 0 because it has nothing left to wait for.
const isComplete = readFileSync(log, 'utf8').includes('the tour is complete');
process.exitCode = exitCode === 0 && isComplete ? 0 : 1;
