/**
 * Tests that a value is either read back as it was written, or rejected. `../suite.ts` runs these
 * tests on every kind of store.
 *
 * `once` is the option for an idempotency key, with which the store also keeps the call's result.
 */
import { outline } from '../../protocol/values.ts';
import { type Fact, until } from './stage.ts';

class User {
  id = 7;
  passwordHash = 'SECRET';
  toJSON() {
    return { id: this.id };
  }
}

class Money {
  currency = 'EUR';
  #cents: number;
  constructor(cents: number) {
    this.#cents = cents;
  }
  get cents() {
    return this.#cents;
  }
}

class Voucher {
  uses = 0;
  get isUsedUp() {
    return this.uses > 0;
  }
}

const code = 'RAFT_VALUE_NOT_CLONEABLE';

const writes = {
  set: (store, value) => store.set('a', value),
  setMany: (store, value) => store.setMany(Object.entries({ b: 1, a: value })),
  cas: (store, value) => store.cas('a', undefined, value),
  'expected value': (store, value) => store.cas('a', value, 1),
  atomic: (store, value) => store.atomic().set('b', 1).set('a', value).commit(),
  transaction: (store, value) => store.transaction((tx) => tx.set('a', value)),
};

/** Each wraps a byte array differently, so that the codec uses a different encoding. */
const shapes = [
  (bytes) => bytes,
  (bytes) => ({ files: [bytes] }),
  (bytes) => new Map([['file', bytes]]),
  (bytes) => [Uint8Array.of(1), bytes],
];

/** Pairs of values that differ, although `isDeepStrictEqual` finds most of them equal. */
const builtIns = () => [
  [new URL('https://a.example/1'), new URL('https://a.example/2')],
  [new Temporal.Instant(1n), new Temporal.Instant(2n)],
  [new Temporal.ZonedDateTime(0n, 'UTC'), new Temporal.ZonedDateTime(0n, 'Asia/Tokyo')],
  [{ due: [new Temporal.PlainDate(2026, 1, 1)] }, { due: ['2026-01-01'] }],
];

export function testValues(fact: Fact): void {
  fact('every write rejects an instance whose fields are all public', async (t, { store }) => {
    for (const [name, write] of Object.entries(writes)) {
      const writing = async () => await write(store, new Voucher());

      await t.throwsAsync(writing, { code, message: /Voucher.*\{ \.\.\.value \}/ }, name);
    }
    t.is(await store.count(), 0);
  });

  fact(
    'URLs and Temporal values come back as they are, and cas() and once compare their contents',
    async (t, { store }) => {
      for (const [at, [value, other]] of builtIns().entries()) {
        const [equal] = builtIns()[at];
        const run = (fingerprint, result) =>
          store.transaction(() => result, { once: { key: `tx ${at}`, fingerprint } });
        const first = await store.set('a', value, { once: `set ${at}` });
        await run(value, value);

        t.deepEqual(outline(await store.get('a')), outline(value));
        t.deepEqual(outline((await store.cas('a', other, 0)).entry?.value), outline(value));
        t.true((await store.cas('a', equal, 0)).succeeded);
        t.deepEqual(await store.set('a', equal, { once: `set ${at}` }), first);
        t.deepEqual(outline(await run(equal, 0)), outline(value));
        await t.throwsAsync(store.set('a', other, { once: `set ${at}` }), { message: /different/ });
        await t.throwsAsync(run(other, 0), { message: /different/ });
      }
    },
    'anyValue',
  );

  fact(
    'every write rejects an instance with private fields, and the error names its path',
    async (t, { store }) => {
      for (const [name, write] of Object.entries(writes)) {
        const writing = async () => await write(store, { prices: [new Money(499)] });

        const error = await t.throwsAsync(writing, { code, message: /Money.*plain object/ }, name);
        t.like(error.details, { outcome: 'rejected', path: 'value.prices[0]' }, name);
      }
      t.is(await store.count(), 0);
    },
  );

  fact(
    'every write rejects an instance that has a toJSON() method',
    async (t, { store }) => {
      for (const [name, write] of Object.entries(writes)) {
        const writing = async () => await write(store, { user: new User() });

        await t.throwsAsync(
          writing,
          { code, message: /^value\.user .*result of toJSON\(\)/ },
          name,
        );
      }
      t.is(await store.count(), 0);
    },
    'anyValue',
  );

  fact(
    'every read returns a Buffer as a Buffer, and a Uint8Array as a Uint8Array',
    async (t, { store }) => {
      const changes = store.watch('a')[Symbol.asyncIterator]();
      for (const shape of shapes) {
        for (const value of [Buffer.from('hi'), Uint8Array.of(104, 105)].map(shape)) {
          await store.set('a', value);

          t.deepEqual(await store.get('a'), value);
          t.deepEqual(await store.getMany(['a']), [value]);
          t.deepEqual(await store.transaction((tx) => tx.get('a')), value);
          t.deepEqual((await store.cas('a', 0, 1)).entry?.value, value);
          t.deepEqual((await until(changes, 'a'))[0]?.changes[0]?.value, value);
        }
      }
      await changes.return?.();
    },
    'anyValue',
  );

  fact(
    'cas() treats a Buffer and a Uint8Array with the same bytes as equal, even for large values',
    async (t, { store }) => {
      // Two values of the larger size do not fit into one batch.
      for (const length of [2, 2 ** 19 - 32]) {
        const [buffer, plain] = [Buffer.alloc(length, 1), new Uint8Array(length).fill(1)];
        for (const shape of shapes) {
          for (const [stored, expected] of [
            [buffer, plain],
            [plain, buffer],
            [buffer, buffer],
          ]) {
            await store.set('a', shape(stored));

            t.false((await store.cas('a', shape(Buffer.alloc(length, 2)), 0)).succeeded);
            t.true((await store.cas('a', shape(expected), shape(stored))).succeeded);
            t.true(
              (await store.cas('a', shape(expected), shape(stored), { ttlMs: 60_000 })).succeeded,
            );
          }
        }
      }
    },
    'anyValue',
  );

  fact(
    'an Error is read back with its name, message and fields',
    async (t, { store }) => {
      const error = Object.assign(new Error('gone'), {
        name: 'HttpError',
        code: 'E_GONE',
        status: 410,
      });
      await store.set('a', { error });

      const found = (await store.get('a')).error;

      t.like(found, { name: 'HttpError', message: 'gone', code: 'E_GONE', status: 410 });
      t.true((await store.cas('a', { error: found }, 1)).succeeded);
    },
    'anyValue',
  );

  fact(
    'an idempotent retry with a Uint8Array instead of a Buffer counts as the same write',
    async (t, { store }) => {
      for (const [at, shape] of shapes.entries()) {
        const [buffer, plain] = [Buffer.from('hi'), Uint8Array.of(104, 105)].map(shape);
        const first = await store.set('a', buffer, { once: `set ${at}` });
        const run = (fingerprint) =>
          store.transaction(() => buffer, { once: { key: `tx ${at}`, fingerprint } });
        await run(buffer);

        t.deepEqual(await store.set('a', plain, { once: `set ${at}` }), first);
        t.deepEqual(await run(plain), buffer);
      }
    },
    'anyValue',
  );

  fact(
    "with once, a result or fingerprint that can't be stored faithfully is rejected before the commit",
    async (t, { store }) => {
      const run = async (result, fingerprint) =>
        await store.transaction(
          (tx) => {
            tx.increment('runs');
            return result;
          },
          { once: { key: 'order', fingerprint } },
        );

      await t.throwsAsync(run(new User(), 1), { code });
      await t.throwsAsync(run(new Money(1), 1), { code });
      await t.throwsAsync(run(new Voucher(), 1), { code });
      await t.throwsAsync(run(1, new Money(1)), { code });
      await t.throwsAsync(run(1, new User()), { code });
      t.is(await store.get('runs'), undefined);
    },
    'anyValue',
  );
}
