import test from 'ava';
import { createCluster } from '../../../src/index.js';
import { Console } from '../../../src/lab/live/console.js';

test.serial('a console line makes a call at a node, and returns the result as text', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  using terminal = new Console(cluster, () => {});
  const { revision } = await cluster.delete('none');
  const lines = [
    ['set x {"a": [1, 2]}', `OK (revision ${revision + 1})`],
    ['get x', '{"a":[1,2]}'],
    ['set "two words" it is text', `OK (revision ${revision + 2})`],
    ['get "two words"', '"it is text"'],
    ['get nobody', 'Key nobody does not exist.'],
    ['increment n', '1'],
    ['increment n 5', '6'],
    ['keys', 'n = 6\ntwo words = "it is text"\nx = {"a":[1,2]}'],
    ['keys t*', 'two words = "it is text"'],
    ['delete x', 'OK'],
    ['delete x', 'Key x does not exist.'],
  ] as const;

  for (const [line, expected] of lines) t.is(await terminal.run('n1', line), expected, line);

  for (const line of ['set x', 'get', 'fly', 'constructor']) {
    await t.throwsAsync(terminal.run('n1', line), { code: 'RAFT_INVALID_OPTION' }, line);
  }
});

test.serial('a watch reports each change', async (t) => {
  await using cluster = await createCluster({ size: 1, threads: 0 });
  const changes: string[] = [];
  let end: () => void = () => {};
  const isTold = new Promise<void>((resolve) => (end = resolve));
  using terminal = new Console(cluster, (watched, change) => {
    if (changes.push(`${watched}: ${change}`) === 2) end();
  });

  for (const line of ['watch user/*', 'set other 0', 'set user/1 1', 'delete user/1']) {
    await terminal.run('n1', line);
  }
  await isTold;

  t.deepEqual(changes, [
    'watch user/* at n1: user/1 = 1',
    'watch user/* at n1: user/1 was deleted',
  ]);
});
