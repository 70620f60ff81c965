/** Tests `balsa migrate` with keys that the embedded store accepts but a store on etcd does not. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { openStore } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import { balsaHere } from '../in-process.ts';

for (const [what, key] of [
  ['the empty key', ''],
  ['a key that starts with the bytes ff ff ff', Uint8Array.of(0xff, 0xff, 0xff, 1)],
] as const) {
  test.serial(
    `${what} is copied to a directory, but rejected for etcd before connecting`,
    async (t) => {
      const directory = directoryOf(t);
      const [from, to] = [join(directory, 'from'), join(directory, 'to')];
      {
        await using store = await openStore({ dataDir: from, size: 1 });
        await store.set(key, 1);
      }
      let connections = 0;
      const server = createServer((socket) => {
        connections += 1;
        socket.destroy();
      });
      t.teardown(() => void server.close());
      await once(server.listen(0, '127.0.0.1'), 'listening');
      const etcd = `etcd://127.0.0.1:${(server.address() as AddressInfo).port}`;

      const refused = await balsaHere(['migrate', '--from', from, '--to', etcd]);
      const copied = await balsaHere(['migrate', '--from', from, '--to', to]);

      t.deepEqual({ exitCode: refused.exitCode, connections }, { exitCode: 2, connections: 0 });
      t.true(refused.stderr.includes(`contains ${what}`), refused.stderr);
      t.is(copied.exitCode, 0, copied.stderr);
      await using store = await openStore({ dataDir: to });
      t.is(await store.get(key), 1);
    },
  );
}
