/** Tests which values a custom state machine can receive and return. */
import test from 'ava';
import { createCluster } from '../../../src/index.ts';
import { outline } from '../../protocol/values.ts';

const stateMachine = new URL('./fixtures/mirror-machine.ts', import.meta.url);

test('Buffers survive in commands, queries and results, while objects with toJSON are rejected', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, stateMachine });
  const value = { file: Buffer.from('hi'), plain: Uint8Array.of(1) };
  const row = Object.defineProperty({ hash: 'SECRET' }, 'toJSON', { value: () => ({}) });
  const rejection = { code: 'RAFT_VALUE_NOT_CLONEABLE', message: /^value\.row .*toJSON/ };

  for (const options of [undefined, { once: 'key' }, { once: 'key' }]) {
    t.deepEqual((await cluster.submit(value, options)).result, value);
    await t.throwsAsync(cluster.submit({ row }, options), rejection);
  }
  t.deepEqual(await cluster.query(value.file), value.file);
  await t.throwsAsync(cluster.query({ row }), rejection);
  await t.throwsAsync(cluster.query('row'), { message: /toJSON/ });
  await t.throwsAsync(cluster.submit('row'), { message: /toJSON/ });
});

test('URLs and Temporal values survive in commands, queries and results, while instances are rejected', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0, stateMachine });
  const value = [new URL('https://a.example/'), new Temporal.PlainDate(2026, 1, 1)];
  const point = new (class Point {
    x = 1;
  })();
  const message = /Point would come back without its class/;

  for (const options of [undefined, { once: 'key' }, { once: 'key' }])
    t.deepEqual(outline((await cluster.submit(value, options)).result), outline(value));
  t.deepEqual(outline(await cluster.query(value)), outline(value));
  for (const call of [cluster.submit, cluster.query]) {
    await t.throwsAsync(call(point), { code: 'RAFT_VALUE_NOT_CLONEABLE', message });
    await t.throwsAsync(call('point'), { message });
  }
});
