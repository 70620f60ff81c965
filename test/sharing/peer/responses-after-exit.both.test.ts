/**
 * Tests that the nodes of a shared store free a process's stored responses when that process exits.
 * The nodes keep the response to a write until the client acknowledges it, in case the client
 * retries. The tests count these responses in an exported backup. A "guest" is a process other than
 * the host.
 */
import { readFileSync, rmSync } from 'node:fs';
import { createCluster } from '../../../src/index.ts';
import { balsaHere } from '../../cli/in-process.ts';
import { soak, test } from '../../support/soak.ts';
import { until } from '../../support/until.ts';
import { machineOf } from './puppet.ts';

/**
 * Leaves a stored response, which is too small for the client to acknowledge before its next write.
 */
async function leaveResponse(store): Promise<void> {
  const value = 'the kept value'.padEnd(5_000);
  await store.set('long', value, { ifAbsent: true });
  await store.cas('long', 0, 1);
}

async function keptResponses({ dataDir }): Promise<number> {
  rmSync(`${dataDir}.balsa`, { force: true });
  await balsaHere(['snapshot', 'export', `${dataDir}.balsa`, '--data-dir', dataDir]);
  return readFileSync(`${dataDir}.balsa`, 'latin1').split('the kept value').length - 2;
}

const ends = {
  'is killed': (one) => one.kill(),
  closes: (one) => one.run((store) => store.close()),
  exits: (one) => void one.run(() => process.exit()),
};

for (const [how, end] of Object.entries(ends)) {
  for (const who of ['guest', 'host']) {
    soak(
      `a ${who} process that ${how} leaves no stored response, while a frozen client process keeps its own`,
      async (t) => {
        const machine = machineOf(t, { size: 1 });
        const host = who === 'host' ? await machine.fork() : undefined;
        const store = await machine.open();
        const [ending, frozen] = [host ?? (await machine.fork()), await machine.fork()];
        for (const one of [ending, frozen]) await one.run(leaveResponse);
        frozen.child.kill('SIGSTOP');
        t.is(await keptResponses(machine), 2);

        await end(ending);
        await until(async () => store.isHost && (await keptResponses(machine)) < 2);

        await store.set('later', 1);
        t.is(await keptResponses(machine), 1);
      },
    );
  }

  soak(`if a store's only process ${how}, the next start frees its stored responses`, async (t) => {
    const machine = machineOf(t);
    const first = await machine.fork();
    await first.run(leaveResponse);

    await end(first);
    const store = await machine.open();

    t.true(await until(async () => store.isHost && (await keptResponses(machine)) === 0));
  });
}

test.serial(
  'neither a restart nor a restore keeps the stored responses of the earlier run @slow',
  async (t) => {
    const [shared, plain] = [machineOf(t, { size: 1, threads: 0 }), machineOf(t)];
    const options = { size: 1, threads: 0, dataDir: plain.dataDir };
    const store = await shared.open();
    await leaveResponse(store);
    t.is(await keptResponses(shared), 1);

    for (const start of [{ restoreFrom: `${shared.dataDir}.balsa` }, {}]) {
      await using cluster = await createCluster({ ...options, ...start });
      await leaveResponse(cluster);

      t.is(await keptResponses(plain), 1);
    }
  },
);
