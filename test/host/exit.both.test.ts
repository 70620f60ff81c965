/**
 * Tests that a process that exits without calling `close` leaves no lock file. This matters on file
 * systems such as NFS, where a stale lock can't be detected. balsa removes the file in a listener
 * for the process's 'exit' event.
 */
import { createCluster } from '../../src/index.ts';
import { filesIn } from '../package/project.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { runProgram } from './program.ts';

for (const way of ['calls process.exit', 'throws', 'runs out of work', 'exits beside its thread']) {
  const register = way === 'calls process.exit' ? test.serial : soak;
  register(`a program that ${way} keeps its write and leaves no lock file @slow`, async (t) => {
    const dataDir = directoryOf(t);

    const printed = await runProgram('exits', [dataDir, way]).catch(({ stdout }) => stdout.trim());

    t.is(printed, '1');
    t.notRegex(filesIn(dataDir).join(), /holder/);
    await using cluster = await createCluster({ dataDir, threads: 0 });
    t.is(await cluster.get('starts'), 1);
  });
}

test.serial(
  "all clusters share one process 'exit' listener, which is removed when they are closed",
  async (t) => {
    const before = process.listenerCount('exit');
    const open = () => createCluster({ dataDir: directoryOf(t), threads: 0 });

    const clusters = [await open(), await open()];
    t.is(process.listenerCount('exit'), before + 1);
    for (const cluster of clusters) await cluster.close();
    t.is(process.listenerCount('exit'), before);
  },
);
