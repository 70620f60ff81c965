/** Tests how the cache copies class instances and applies their `toJSON` methods. */
import { runInNewContext } from 'node:vm';
import test from 'ava';
import * as fc from 'fast-check';
import { copyOf, pack } from '../../../src/features/cache/format/payload.ts';
import { outline } from '../../protocol/values.ts';
import { cacheOf, storeOf } from './helpers.ts';

class User {
  passwordHash = 'SECRET';
  constructor(id = 7, friend = undefined) {
    Object.assign(this, { id, friend });
  }
  toJSON() {
    return { id: this.id, friend: this.friend };
  }
}

class Point {
  x = 1;
}

function copied(value, bytesMax = 2 ** 20) {
  const packed = pack(value, bytesMax);
  return packed && copyOf(packed);
}

const withToJson = (object, toJSON) => Object.defineProperty(object, 'toJSON', { value: toJSON });

const values = {
  instance: () => new User(),
  nested: () => ({ page: [{ author: new User(1, new User(2)) }], at: new Date(0) }),
  inherited: () => Object.assign(Object.create({ toJSON: () => 'public' }), { hash: 'SECRET' }),
  ownMethod: () => ({ hash: 'SECRET', toJSON: () => ({ id: 1 }) }),
  returnsItself: () =>
    withToJson({ user: new User() }, function () {
      return this;
    }),
  leavesMethods: () => withToJson({ hash: 'SECRET' }, () => ({ id: 1, save() {} })),
  usesKey: () => {
    const shared = withToJson({ hash: 'SECRET' }, (key) => key);
    return { a: shared, b: [shared] };
  },
  hidesItself: () => [{ token: withToJson({ hash: 'SECRET' }, () => undefined) }],
  array: () => withToJson(['SECRET'], () => 1),
  map: () => withToJson(new Map([['hash', 'SECRET']]), () => ({ size: 1 })),
  bytes: () => withToJson(Buffer.from('SECRET'), () => '***'),
  error: () => withToJson(new Error('SECRET'), () => ({ status: 500 })),
  zonedDate: () =>
    new (class extends Date {
      toISOString = () => '1970-01-01T01:00:00+01:00';
    })(0),
  blob: () => new User({ avatar: Buffer.from('hi') }),
  errorInResult: () => new User(Object.assign(new Error('SECRET'), { status: 404 })),
  url: () => ({ link: new URL('https://example.com/a') }),
  proxy: () => ({ users: new Proxy([new User()], {}) }),
  protoKey: () => Object.assign(JSON.parse('{"__proto__":{"a":1}}'), { user: new User() }),
};

test.serial(
  'a cached value has the same JSON as the original after a miss, a shared load, a hit or a set()',
  async (t) => {
    const cache = cacheOf(await storeOf(t));

    for (const [key, load] of Object.entries(values)) {
      const misses = await Promise.all([cache.getOrLoad(key, load), cache.getOrLoad(key, load)]);
      await cache.set(`set/${key}`, load());
      const results = [...misses, await cache.get(key), await cache.get(`set/${key}`)];

      for (const result of results) {
        t.is(JSON.stringify(result), JSON.stringify(load()), key);
        t.deepEqual(result, results[2], key);
      }
    }
  },
);

test.serial('toJSON is also applied to a value that is too large to cache', async (t) => {
  const cache = cacheOf(await storeOf(t), 4_000);
  const id = 'x'.repeat(5_000);

  const results = await Promise.all([1, 2].map(() => cache.getOrLoad('k', () => new User(id))));

  t.deepEqual(results, Array(2).fill({ id, friend: undefined }));
  t.is(await cache.get('k'), undefined);
});

test.serial('a value whose toJSON returns undefined is not cached', async (t) => {
  const cache = cacheOf(await storeOf(t));
  const hidden = withToJson({ hash: 'SECRET' }, () => undefined);
  await cache.set('k', 'old');

  t.false(await cache.set('k', hidden));
  t.is(JSON.stringify(await cache.getOrLoad('k', () => hidden)), undefined);
  t.like(await cache.stats(), { entries: 0 });
});

test('toJSON is applied inside maps, sets and the cause of an error', (t) => {
  const visible = { id: 7, friend: undefined };
  const error = new TypeError('no', { cause: new User() });
  const aborted = Object.assign(new DOMException('gone', 'AbortError'), { cause: new User() });

  const copy = copied([new Map([[new User(), new User()]]), new Set([new User()]), error, aborted]);

  t.deepEqual([[...copy[0]], [...copy[1]]], [[[visible, visible]], [visible]]);
  t.true(copy[2] instanceof TypeError);
  t.like(copy[2], { message: 'no', stack: error.stack, cause: visible });
  t.like(copy[3], { name: 'AbortError', message: 'gone', cause: visible });
});

test('built-in types are preserved, also in the result of toJSON', (t) => {
  const builtIns = [new Date(5), new Map([[1n, /a/g]]), new Float32Array([1]), -0, Array(3)];

  t.deepEqual(copied(new User(builtIns)).id, builtIns);
  t.deepEqual(copied(runInNewContext('[new Date(5)]')), [new Date(5)]);
});

test('URLs and Temporal values are preserved, although they have a toJSON', (t) => {
  const builtIns = [new URL('x:y'), new Temporal.Instant(1n), new Temporal.PlainTime(1)];

  for (const value of [...builtIns, builtIns]) t.deepEqual(outline(copied(value)), outline(value));
  t.deepEqual(outline(copied(new User(builtIns)).id), outline(builtIns));
  t.is(copied(new (class extends URL {})('x:y')), 'x:y');
});

test('cycles and shared references survive toJSON', (t) => {
  const [ann, shared] = [new User('ann'), { at: new Date(0) }];
  ann.friend = new User('bob', ann);

  const copy = copied({ friend: ann, one: shared, other: shared });

  t.is(copy.friend.friend.friend, copy.friend);
  t.is(copy.one, copy.other);
});

test('a Buffer stays a Buffer, also inside the result of toJSON', (t) => {
  const file = { bytes: Buffer.alloc(2 ** 19), plain: Uint8Array.of(1) };

  // As an array of numbers, the Buffer would exceed the limit of 1 MiB.
  t.deepEqual(copied(file), file);
  t.deepEqual(copied(new User(file)), { id: file, friend: undefined });
});

test('a cached Buffer does not share its ArrayBuffer with other data', (t) => {
  t.is(copied(Buffer.from('hi')).buffer.byteLength, 2);
});

test('an error keeps its name and its fields, and toJSON is applied to them', (t) => {
  const error = Object.assign(new AggregateError([new User()], 'no'), {
    status: 404,
    by: new User(),
  });
  const visible = { id: 7, friend: undefined };

  const copy = copied(error);

  t.like(copy, { name: 'AggregateError', message: 'no', stack: error.stack, errors: [visible] });
  t.deepEqual({ ...copy }, { status: 404, by: visible });
});

test('keys of a Map and members of a Set stay distinct if their toJSON results are equal', (t) => {
  const [one, other] = [1, 2].map((secret) => withToJson({ secret }, () => 'same'));

  const map = copied(new Map([one, other].map((key, at) => [key, at])));
  const set = copied(new Set([one, other]));

  t.is(JSON.stringify([...map]), '[["same",0],["same",1]]');
  t.is(JSON.stringify([...set]), '["same","same"]');
});

test('a toJSON that throws or recurses forever is rejected with the path of its object', (t) => {
  const cause = new Error('not loaded');
  const broken = withToJson({}, () => {
    throw cause;
  });
  const endless = () => withToJson({}, () => [endless()]);
  const code = 'RAFT_VALUE_NOT_CLONEABLE';

  const error = t.throws(() => copied({ rows: [broken] }), { code });
  t.like(error, { cause, details: { path: 'value.rows[0]' } });
  t.throws(() => copied(endless()), { code, message: /1,000 levels/ });
  t.throws(() => copied([new User(), () => {}]), { code });
});

test('toJSON is not called for the rest of a value that is already too large', (t) => {
  let calls = 0;
  const rows = Array.from({ length: 5_000 }, () => withToJson({}, () => ++calls));

  t.is(copied(rows, 100), undefined);
  t.true(calls <= 100);
});

test('any mix of class instances and JSON data has the same JSON after it is copied', async (t) => {
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(fc.jsonValue({ maxDepth: 1 }), fc.date(), fc.constant(undefined)),
      fc.array(tie('tree'), { maxLength: 3 }),
      fc.dictionary(fc.string(), tie('tree'), { maxKeys: 3 }),
      tie('tree').map((id) => new User(id)),
    ),
  }));

  await fc.assert(
    fc.property(tree, (value) => {
      t.is(JSON.stringify(copied([value])), JSON.stringify([value]));
    }),
  );
});

test.serial('an instance without a toJSON is rejected and not cached', async (t) => {
  class Money {
    #cents = 499;
    get cents() {
      return this.#cents;
    }
  }
  const cache = cacheOf(await storeOf(t));
  const rejection = {
    code: 'RAFT_VALUE_NOT_CLONEABLE',
    message: /^value\.id .*Money.*toJSON\(\)/,
  };

  await t.throwsAsync(cache.set('k', { id: new Money() }), rejection);
  await t.throwsAsync(
    cache.getOrLoad('k', () => new User(new Money())),
    rejection,
  );

  await t.throwsAsync(cache.set('k', [new Point()]), { code: rejection.code });
  await t.throwsAsync(cache.set('k', new (class extends Uint8Array {})(1)), {
    code: rejection.code,
  });

  t.is(await cache.get('k'), undefined);
});
