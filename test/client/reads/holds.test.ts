/**
 * Tests that every node keeps old revisions while a scan or transaction needs them, and frees them
 * afterwards. A scan is a read of a range of keys, which fetches them page by page at one revision.
 * A stale scan (`consistency: 'stale'`) may be served by any node.
 */

import test from 'ava';
import { outside } from '../../../src/api/call-context.ts';
import { kibi, mebi, Simulated } from '../simulated.ts';

const short = { historyBytes: 16 * kibi, historyBytesMax: mebi };
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** A store with more keys than one page has. */
async function filled(): Promise<Simulated> {
  const cluster = new Simulated(short);
  await cluster.run(cluster.writer.setMany(range(1_100).map((at) => [`job/${at}`, 'old'])));
  return cluster;
}

async function countOld(entries: AsyncIterable<{ readonly value: unknown }>): Promise<number> {
  let count = 0;
  for await (const { value } of entries) count += Number(value === 'old');
  return count;
}

test('a scan continues at its original revision after the leader crashes', async (t) => {
  using cluster = await filled();
  const scan = cluster.reader.entries({ prefix: 'job/' });
  await cluster.run(scan.next());

  await cluster.run(cluster.writer.delete({ prefix: 'job/' }));
  await cluster.churn('other', 512 * kibi);
  cluster.crash([cluster.leaderId]);

  t.is(await cluster.run(countOld(scan)), 1_099);
});

test('a scan continues at its original revision after all nodes restart', async (t) => {
  using cluster = await filled();
  const scan = cluster.reader.entries({ prefix: 'job/' });
  await cluster.run(scan.next());

  await cluster.run(cluster.writer.delete({ prefix: 'job/' }));
  await cluster.churn('other', 512 * kibi);
  // The nodes replay their logs before the client can tell them which revision it needs.
  cluster.clients[0]?.stall();
  cluster.restart(['n1', 'n2', 'n3']);
  await cluster.churn('other', 128 * kibi);
  cluster.clients[0]?.resume();

  t.is(await cluster.run(countOld(scan)), 1_099);
  await cluster.pass(100);
  t.deepEqual(cluster.rows, [0, 0, 0]);
});

test('a scan that falls too far behind fails with RAFT_COMPACTED, while a newer scan completes', async (t) => {
  using cluster = await filled();
  const late = cluster.reader.entries({ prefix: 'job/' });
  await cluster.run(late.next());
  await cluster.churn('other', 768 * kibi);
  const other = cluster.reader.entries({ prefix: 'job/' });
  await cluster.run(other.next());

  await cluster.churn('other', 640 * kibi);

  t.is(await cluster.run(countOld(other)), 1_099);
  await cluster.pass(100);
  t.true(cluster.historyBytes <= short.historyBytes);
  await t.throwsAsync(cluster.run(countOld(late)), { code: 'RAFT_COMPACTED' });
});

for (const end of ['return', 'abort', 'the exit of its thread'] as const) {
  test(`the old revisions kept for a scan are freed by ${end}, without a further write`, async (t) => {
    using cluster = await filled();
    const controller = new AbortController();
    const scan = cluster.reader.keys({ prefix: 'job/' }, { signal: controller.signal });
    await cluster.run(scan.next());
    await cluster.churn('other', 512 * kibi);
    await cluster.pass(100);
    t.true(cluster.historyBytes > 512 * kibi);

    if (end === 'return') await scan.return?.();
    else if (end === 'abort') controller.abort();
    else cluster.clients[0]?.exit();
    await cluster.pass(100);

    t.true(cluster.historyBytes <= short.historyBytes);
    t.deepEqual([cluster.reader.counters.readers, ...cluster.rows], [0, 0, 0, 0]);
  });
}

test('a watch can begin at the revision of a scan that was read slowly', async (t) => {
  using cluster = await filled();
  const { revision } = await cluster.run(cluster.reader.set('job/1', 'old'));
  const scan = cluster.reader.keys({ prefix: 'job/1', limit: 1, revision });
  await cluster.run(scan.next());
  await cluster.run(cluster.writer.set('job/1', 'new'));
  await cluster.churn('other', 512 * kibi);
  await cluster.pass(100);

  t.true((await scan.next()).done);
  const next = cluster.reader.watch('job/1', { since: revision }).next();

  t.is((await cluster.run(next)).value.changes[0].value, 'new');
});

test('a read-only transaction sees one revision despite concurrent writes, and releases it afterwards', async (t) => {
  using cluster = await filled();
  const values = cluster.reader.transaction(async (tx) => {
    const first = await tx.get('job/1');
    await outside(async () => {
      await cluster.writer.set('job/2', 'new');
      await cluster.writer.set('other', new Uint8Array(256 * kibi));
      await cluster.writer.set('other', new Uint8Array(256 * kibi));
    });
    return [first, await tx.get('job/2')];
  });

  t.deepEqual(await cluster.run(values), ['old', 'old']);
  t.is(cluster.reader.counters.readers, 0);
});

test('if a follower no longer has the revision that a scan needs, the scan continues on the leader', async (t) => {
  using cluster = await filled();
  const scan = cluster.reader.entries({ prefix: 'job/' });
  await cluster.run(scan.next());
  await cluster.run(cluster.writer.delete({ prefix: 'job/' }));
  await cluster.pass(100);
  // Discard the followers' history, as if they had caught up from a snapshot.
  for (const { id, booted } of cluster.nodes) {
    if (id !== cluster.leaderId) booted?.machine.records.forget(booted.machine.revision);
  }
  const between = { from: cluster.clients[0]?.id ?? '', to: cluster.leaderId };
  const loss = cluster.link({ between, lossRate: 1 });
  cluster.time.setTimer(800, () => loss.release());

  t.is(await cluster.run(countOld(scan)), 1_099);
});

test("a stale scan that moves to a lagging node waits until that node has the scan's revision", async (t) => {
  for (const lagging of [0, 1]) {
    using cluster = await filled();
    const { leaderId, reader, writer } = cluster;
    const follower = cluster.nodes.filter(({ id }) => id !== leaderId)[lagging]?.id ?? '';
    cluster.link({ between: { from: leaderId, to: follower }, lossRate: 1 });
    await cluster.run(writer.set('other', 1));
    await cluster.run(reader.get('other', { timeoutMs: 1_000 }));
    const scan = reader.entries({ prefix: 'job/' }, { consistency: 'stale' });
    await cluster.run(scan.next());

    cluster.crash([leaderId]);

    t.is(await cluster.run(countOld(scan)), 1_099);
  }
});
