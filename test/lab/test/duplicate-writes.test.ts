/**
 * Tests how `simulate()` handles and reports writes with an idempotency key (the `once` option) or
 * a lock. The failure page is the HTML report of a failed seed.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { directoryOf } from '../../support/directory.ts';
import { byHand, failureOf } from './programs.ts';

class Options {
  get once(): string {
    return 'inherited';
  }
}

const writes = [
  (store) => store.set('a', 1, new Options()),
  (store) => store.set('a', 2, { ifAbsent: true, once: 'refused' }),
  (store) => store.setMany([['b', 1]], { once: 'setMany' }),
  (store) => store.cas('b', 1, 2, { once: 'cas' }),
  (store) => store.increment('n', 1, { once: { key: 'increment', fingerprint: 1 } }),
  (store) => store.expire('a', 60_000, { once: 'expire' }),
  (store) => store.delete('b', { once: 'delete' }),
  (store) => store.atomic().set('c', 1).commit({ once: 'commit' }),
  (store) =>
    store.transaction((tx) => tx.set('d', 1), { once: { key: 'transaction', fingerprint: null } }),
];

test.serial(
  'the failure page marks a write as a duplicate if and only if its idempotency key was already used',
  async (t) => {
    const page = join(directoryOf(t), 'failure.html');

    await failureOf({ page, faults: 'none' }, async (sim) => {
      for (const name of ['first', 'second']) {
        for (const write of writes) await sim.run(name, write);
      }
      throw new Error('wrong');
    });

    const marked = /"client":"(\w+)","text":"[^"]*duplicate, nothing changed/g;
    const clients = Array.from(readFileSync(page, 'utf8').matchAll(marked), ([, client]) => client);
    t.deepEqual(clients, Array(writes.length).fill('second'));
  },
);

test.serial(
  "the application's onRepeat callback is called for each duplicate, and an invalid once option is rejected",
  async (t) => {
    await byHand(
      async ({ cluster }) => {
        let repeats = 0;
        const once = { key: 'k', onRepeat: () => (repeats += 1) };
        for (let call = 0; call < 3; call += 1) await cluster.set('a', 1, { once });
        const wrong = ['', 7, { key: 'k', onRepeat: 7 }, { key: 'k', ttl: 1 }];
        const errors = wrong.map((once) => cluster.set('a', 1, { once }).catch((error) => error));

        t.is(repeats, 2);
        t.deepEqual(
          (await Promise.all(errors)).map(({ details }) => details.option),
          ['once', 'once', 'once.onRepeat', 'once.ttl'],
        );
      },
      { seeds: 1 },
    );
  },
);

test.serial("a failure message shows a call's lock option by its name and token", async (t) => {
  const { message } = await failureOf({ faults: 'none' }, async ({ cluster }) => {
    const lock = await cluster.lock('cron');
    await lock.release();
    await cluster.set('a', 1, { lock });
  });

  t.regex(message, /error from set\('a', 1, { lock: { name: 'cron', token: \d+ } }\)/);
});
