/** Tests how the queue stores class instances and Buffers in a job's data, progress and result. */

import test from 'ava';
import { openQueue } from '../../../src/features/queue/index.ts';
import { openStore } from '../../../src/index.ts';
import { outline } from '../../protocol/values.ts';
import { hangMs } from '../../support/hang.ts';
import { countAll } from '../../support/whole-store.ts';

class User {
  id = 7;
  passwordHash = 'SECRET';
  toJSON() {
    return { id: this.id };
  }
}

class Money {
  #cents = 499;
  get cents() {
    return this.#cents;
  }
}

const open = (codec) => openStore({ threads: 0, size: 1, codec });

for (const codec of ['balsa', 'json', 'bytes']) {
  test(`toJSON is applied to the data, progress and result of a job (${codec} codec)`, async (t) => {
    await using store = await open(codec);
    const queue = openQueue(store, 'q');
    const { id } = await queue.add({ user: new User() }, { keepMs: 60_000 });
    await using _worker = queue.work(async (job) => {
      await job.progress([new User()]);
      return { seen: job.data, progress: (await queue.job(id)).progress, by: new User() };
    });

    const user = { id: 7 };
    t.deepEqual(await queue.result(id, { timeoutMs: hangMs }), {
      seen: { user },
      progress: [user],
      by: user,
    });
  });

  test(`job data with private fields and no toJSON is rejected (${codec} codec)`, async (t) => {
    await using store = await open(codec);
    const queue = openQueue(store, 'q');
    const data = { price: new Money() };
    const rejection = { code: 'RAFT_VALUE_NOT_CLONEABLE', message: /value\.price .*toJSON\(\)/ };

    await t.throwsAsync(queue.add(data), rejection);
    await t.throwsAsync(queue.addMany([1, data]), rejection);
    await t.throwsAsync(queue.schedule('s', '@daily', { data }), rejection);

    t.is(await countAll(store), 0);
  });
}

test('job data keeps its Buffers and other built-in types, even if it also contains a class instance', async (t) => {
  await using store = await open('balsa');
  const queue = openQueue(store, 'q');
  const parts = [
    Buffer.from('hi'),
    Uint8Array.of(1),
    new Date(5),
    new Map([[1n, 2]]),
    new URL('x:y'),
    new Temporal.Instant(1n),
  ];

  const [plain, mixed] = await queue.addMany([parts, [...parts, new User()]]);

  t.deepEqual(outline((await queue.job(plain)).data), outline(parts));
  t.deepEqual(outline((await queue.job(mixed)).data), outline([...parts, { id: 7 }]));
});
