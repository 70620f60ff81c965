/**
 * Tests reads whose responses are too large for a node to produce in one step, and so arrive in
 * parts. The client `writer` reads only by message, never from shared memory.
 */
import { soak, test } from '../../support/soak.ts';
import { kibi, Simulated } from '../simulated.ts';

const keys = Array.from({ length: 60 }, (_, at) => `key/${'x'.repeat(at % 7)}${at}`);
const textOf = (key: string): string => key.padEnd(2_000);
const entryBytesMax = 4 * kibi;

async function filled(): Promise<Simulated> {
  const cluster = new Simulated({ historyBytes: 16 * kibi }, { entryBytesMax });
  for (const key of keys) await cluster.run(cluster.writer.set(key, textOf(key)));
  return cluster;
}

soak(
  'a batch of gets with large values is answered in several responses, and each get has its value',
  async (t) => {
    using cluster = await filled();
    const reader = cluster.writer;
    const { attempts } = reader.counters;
    const options = { timeoutMs: 10_000 };

    const values = await cluster.run(
      Promise.all(['absent', ...keys].map((key) => reader.get(key, options))),
    );

    t.deepEqual(values, [undefined, ...keys.map((key) => textOf(key))]);
    t.is(reader.counters.attempts - attempts, keys.length / 5);
    t.like(reader.counters, { pendingCalls: 0, awaited: 0 });
  },
);

soak('the next leader serves the remaining gets of a partly served batch', async (t) => {
  using cluster = await filled();
  const reads = keys.map((key) => cluster.writer.get(key, { timeoutMs: 10_000 }));

  await cluster.run(reads[10] as Promise<unknown>);
  cluster.crash([cluster.leaderId]);

  t.deepEqual(
    await cluster.run(Promise.all(reads)),
    keys.map((key) => textOf(key)),
  );
});

test('a multi-part getMany reads all keys at one revision despite concurrent writes @slow', async (t) => {
  using cluster = await filled();
  const write = async (round: number): Promise<void> => {
    await cluster.writer.setMany([
      ['first', round],
      ['last', round],
    ]);
  };
  await cluster.run(write(0));
  const writing = (async () => {
    for (let round = 1; round < 50; round += 1) await write(round);
  })();

  const [first, ...values] = await cluster.run(cluster.writer.getMany(['first', ...keys, 'last']));
  await cluster.run(writing);

  t.true(Number(first) < 49);
  t.deepEqual(values, [...keys.map((key) => textOf(key)), first]);
  await cluster.pass(100);
  t.deepEqual(cluster.rows, [0, 0, 0]);
});

test('locks() fetches 4,500 locks in pages, and returns each once and in order @slow', async (t) => {
  using cluster = new Simulated();
  const { reader } = cluster;
  const names = Array.from({ length: 4_500 }, (_, at) => `lock/${at}`).sort();
  await cluster.run(Promise.all(names.map((name) => cluster.writer.lock(name))));
  const { attempts } = reader.counters;

  const locks = await cluster.run(reader.locks());

  t.deepEqual(
    locks.map(({ name }) => name),
    names,
  );
  t.is(reader.counters.attempts - attempts, 3);
});

test('a client that holds 300 locks detects that breakLock() has taken one away, even if it missed the notification', async (t) => {
  using cluster = new Simulated();
  const names = Array.from({ length: 300 }, (_, at) => `lock/${at}`);
  const locks = await cluster.run(Promise.all(names.map((name) => cluster.reader.lock(name))));
  const between = { from: 'nodes', to: cluster.clients[0]?.id ?? '' };
  const loss = cluster.link({ between, lossRate: 1 });

  await cluster.run(cluster.writer.breakLock('lock/299'));
  await cluster.pass(100);
  loss.release();
  t.false(locks.some(({ signal }) => signal.aborted));
  await cluster.pass(6_000);

  t.deepEqual(
    names.filter((_, at) => locks[at]?.signal.aborted),
    ['lock/299'],
  );
});

soak(
  'a getMany near the request size limit succeeds, although the requests for its later parts must also name a revision',
  async (t) => {
    using cluster = await filled();
    const absent = Array.from({ length: 220 }, (_, at) => `${at}`);

    const values = await cluster.run(cluster.writer.getMany([...keys.slice(0, 12), ...absent]));

    t.deepEqual(values, [...keys.slice(0, 12).map(textOf), ...absent.map(() => undefined)]);
  },
);

soak('getMany completes even if the store is compacted continuously', async (t) => {
  using cluster = await filled();
  const { writer } = cluster;
  let isRead = false;
  const compacting = (async () => {
    while (!isRead) await writer.compact((await writer.set('other', 1)).revision);
  })();

  const values = await cluster.run(writer.getMany(keys, { timeoutMs: 200 }));
  isRead = true;
  await cluster.run(compacting);

  t.deepEqual(values, keys.map(textOf));
});

soak('timeoutMs applies to a multi-part read as a whole, not to each part', async (t) => {
  using cluster = await filled();
  const { writer } = cluster;
  for (let first = 0; first < 6_500; first += 50) {
    await cluster.run(Promise.all(keys.slice(0, 50).map((_, at) => writer.lock(`${first + at}`))));
  }
  cluster.link({ between: { from: 'nodes', to: 'client 2' }, delayMs: 40 });

  for (const read of [
    () => writer.getMany(keys, { timeoutMs: 100 }),
    () => writer.locks({ timeoutMs: 100 }),
  ]) {
    const beganMs = cluster.time.nowMs();
    const error = await t.throwsAsync(cluster.run<unknown>(read()));

    t.like(error, { code: 'RAFT_TIMEOUT', details: { timeoutMs: 100 } });
    t.true(cluster.time.nowMs() - beganMs < 110);
  }
});
