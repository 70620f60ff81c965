/** Tests that after `unref()`, a store keeps its process alive only while a call is in flight. */

import { machineOf } from '../sharing/peer/puppet.ts';
import { directoryOf } from '../support/directory.ts';
import { soak } from '../support/soak.ts';
import { runProgram } from './program.ts';

const run = (options: object, ...words: string[]) =>
  runProgram('unref', [JSON.stringify(options), ...words]);

soak(
  "a shared store's host exits with the store still open, and the next process can use the store",
  async (t) => {
    const options = { dataDir: directoryOf(t), shared: true, retry: true };

    t.deepEqual([await run(options), await run(options, 'closes')], ['1', '2\nundefined']);
  },
);

for (const threads of [0, 1, 3]) {
  soak(
    `with threads: ${threads}, a process exits after unref() once its calls have finished`,
    async (t) => {
      t.is(await run({ threads, retry: true }), '1');
      t.is(await run({ threads, retry: true, dataDir: directoryOf(t) }, 'closes'), '1\nundefined');
    },
  );
}

soak(
  'a client process exits with its store still open, even after becoming the host',
  async (t) => {
    const machine = machineOf(t);
    const options = { dataDir: machine.dataDir, shared: true, retry: true };
    await machine.fork();

    t.is(await run(options), '1');
    t.is(await run(options, 'takes over'), '2\n3');
  },
);
