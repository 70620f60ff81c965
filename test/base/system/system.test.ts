/**
 * Tests that Unix sockets behave the same on the real operating system and on the simulated one,
 * and tests freezing and killing a simulated process.
 */
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { nodeSystem } from '../../../src/base/system/node-system.ts';
import type { Connection, System } from '../../../src/base/system/system.ts';
import { VirtualTime } from '../../../src/lab/sim/virtual-time.ts';
import { SimulatedKernel } from '../../lab/sim/system/kernel.ts';
import { directoryOf } from '../../support/directory.ts';

type Case = (t: ExecutionContext, system: System, folder: string) => Promise<void>;

function newKernel(): SimulatedKernel {
  return new SimulatedKernel({ time: new VirtualTime(), prng: new Prng(1) });
}

function onBoth(title: string, run: Case): void {
  test(`${title} (real)`, async (t) => {
    // This path exceeds the maximum length of a socket address.
    const folder = join(directoryOf(t), 'long'.repeat(30));
    nodeSystem.files.makeDirectory(folder);
    await run(t, nodeSystem, folder);
  });
  test(`${title} (simulated)`, async (t) => {
    const kernel = newKernel();
    const process = kernel.spawn();
    process.files.makeDirectory('/a/b');
    await Promise.all([run(t, process, '/a/b'), kernel.runUntil(60_000)]);
  });
}

function readAll(connection: Connection): Promise<Buffer> {
  const chunks: Buffer[] = [];
  connection.on('data', (chunk) => chunks.push(chunk));
  return new Promise((resolve) => connection.once('close', () => resolve(Buffer.concat(chunks))));
}

onBoth('a socket delivers all bytes in order before it closes', async (t, system, folder) => {
  const bytes = Buffer.from(Array.from({ length: 600_000 }, (_, at) => at % 251));
  using _ = await system.listen(join(folder, 's'), (connection) => {
    connection.write(bytes.subarray(0, 500_000));
    connection.write(bytes.subarray(500_000), () => connection.destroy());
  });

  const read = await readAll(await system.connect(join(folder, 's')));

  t.true(read.equals(bytes));
});

onBoth(
  'connecting fails with ECONNREFUSED if nothing listens on the path, and with ENOENT if it was removed',
  async (t, system, folder) => {
    const path = join(folder, 's');
    (await system.listen(path, () => {}))[Symbol.dispose]();

    t.deepEqual(system.files.list(folder), [{ name: 's', kind: 'socket' }]);
    await t.throwsAsync(system.connect(path), { code: 'ECONNREFUSED' });
    system.files.remove(path);
    await t.throwsAsync(system.connect(path), { code: 'ENOENT' });
    system.files.create(path);
    await t.throwsAsync(system.connect(path), { code: 'ECONNREFUSED' });
  },
);

test('a frozen simulated process accepts a connection once it is thawed, and killing it closes its sockets', async (t) => {
  const kernel = newKernel();
  const [server, client] = [kernel.spawn(), kernel.spawn()];
  const seen: string[] = [];
  void server.listen('/s', () => seen.push('accepted'));
  server.clock.setTimer(150, () => seen.push('timer'));
  server.freeze();

  void client.connect('/s').then(async (connection) => {
    seen.push('connected');
    await readAll(connection);
    await client.connect('/s').catch(({ code }) => seen.push(code));
  });
  await kernel.runUntil(100);
  t.deepEqual(seen, ['connected']);
  server.thaw();
  await kernel.runUntil(200);
  server.kill();
  await kernel.runUntil(300);

  t.deepEqual(seen, ['connected', 'accepted', 'ECONNREFUSED']);
});
