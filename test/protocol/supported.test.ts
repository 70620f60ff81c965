/**
 * Tests which objects the codecs store, and which they reject because they would not come back as
 * they are. A codec converts values to bytes, and `balsa` is the default one.
 */
import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import { parse } from 'node:querystring';
import { runInNewContext, runInThisContext } from 'node:vm';
import test from 'ava';
import { transformSync } from 'esbuild';
import { enableMapSet, produce } from 'immer';
import * as valibot from 'valibot';
import { z } from 'zod';
import { codecs } from '../../src/protocol/codecs.ts';
import { applyToJson } from '../../src/protocol/to-json.ts';
import { valueToBytes } from '../../src/protocol/value.ts';
import { copied, outline as outlineOf } from './values.ts';

const code = 'RAFT_VALUE_NOT_CLONEABLE';
const money = 'class Money { unit = 1; #cents = 5; get cents() { return this.#cents; } }';

/** Source code that evaluates to an instance. It is kept in strings so that it is not compiled. */
const instances = {
  'no members': 'new (class {})()',
  'public fields': 'new (class { a = 1 })()',
  'a getter': 'new (class { a = 1; get b() { return this.a + 1; } })()',
  'private and public fields': `new (${money})()`,
  'a compiled and minified private field': `${transformSync(money, { target: 'es2020', minify: true }).code}; new Money()`,
  'an ES5 class': 'function Row() { this.a = 1; } new Row()',
  'an inherited property': 'Object.create({ a: 1 })',
  'a class named Object': 'new (class Object { a = 1 })()',
  'only the prototype of a map': 'Object.create(Map.prototype)',
  'a subclass of Array': 'new (class extends Array {})()',
  'a subclass of Map with its name': 'new (class Map extends globalThis.Map {})()',
  'a subclass of Set': 'new (class extends Set {})()',
  'a subclass of RegExp': 'new (class extends RegExp {})("a")',
  'a subclass of Uint8Array': 'new (class extends Uint8Array {})(1)',
  'a subclass of Float32Array': 'new (class extends Float32Array {})(1)',
  'a map with another prototype': 'Object.setPrototypeOf(new Map(), (class A {}).prototype)',
  'an error with a getter':
    'new (class extends Error { #status = 5; get status() { return this.#status; } })()',
  'an error with an inherited method': 'new (class extends (class extends Error { m() {} }) {})()',
  'an error with a shared field': 'class A extends Error {}; A.prototype.status = 404; new A()',
};

const withToJson = {
  'a class': 'new (class { toJSON() {} })()',
  'a base class': 'new (class extends (class { toJSON() {} }) { a = 1 })()',
  'a prototype': 'Object.assign(Object.create({ toJSON() {} }), { a: 1 })',
  'a non-enumerable property': 'Object.defineProperty({ a: 1 }, "toJSON", { value() {} })',
  'an array': 'new (class extends Array { toJSON() {} })()',
  'a map': 'new (class extends Map { toJSON() {} })()',
  'an error': 'new (class extends Error { toJSON() {} })()',
  'a date': 'new (class extends Date { toJSON() { return "today"; } })()',
  'a subclass of Date': 'new (class extends Date {})()',
  'a byte array': 'new (class extends Uint8Array { toJSON() {} })(1)',
};

/** Makes the instance in this realm and in another one, as under Jest. */
function instancesOf(source: string): unknown[] {
  return [runInThisContext(`(() => eval(${JSON.stringify(source)}))()`), runInNewContext(source)];
}

const encoders = {
  balsa: codecs.balsa.encode,
  json: codecs.json.encode,
  'the cache and the queue': (value: unknown) => valueToBytes(applyToJson(value, Infinity)),
};

test('an instance of any class but the listed ones is rejected, in any realm', (t) => {
  for (const [name, source] of Object.entries(instances)) {
    for (const value of instancesOf(source)) {
      for (const [where, encode] of Object.entries(encoders)) {
        const error = t.throws(() => encode({ a: [value] }), { code }, `${name} in ${where}`);
        t.is(error.details.path, 'value.a[0]');
      }
    }
  }
  t.throws(() => copied(new EventEmitter()), { code });
  t.throws(() => codecs.bytes.encode(new (class extends Uint8Array {})(1)), { code });
});

test('the error for an instance shows an expression that makes it acceptable', (t) => {
  const values = [
    ...['public fields', 'an error with a getter'].map((name) => instancesOf(instances[name])[0]),
    ...[Array, Map, Set, RegExp, Uint8Array, Number].map((Base) => new (class extends Base {})()),
  ];

  for (const value of values) {
    const { message } = t.throws(() => copied(value), { code });
    const [, advice] = /(?:such as|Pass(?! a plain)) (.*?)(?: instead| if all.*)?\.$/.exec(message);

    t.notThrows(() => copied(runInThisContext(`(value) => (${advice})`)(value)), message);
  }
  t.throws(() => applyToJson(values[0], Infinity), { message: /give its class a toJSON/ });
});

test('both codecs reject an object with a toJSON() method', (t) => {
  for (const [name, source] of Object.entries(withToJson)) {
    for (const value of instancesOf(source)) {
      t.throws(() => codecs.balsa.encode(value), { code, message: /has a toJSON/ }, name);
      t.throws(() => codecs.json.encode(value), { code, message: /has a toJSON/ }, name);
    }
  }
  t.deepEqual(copied({ toJSON: 'data' }), { toJSON: 'data' });
});

test('a built-in object with an added property is rejected, because the property would be lost', (t) => {
  for (const value of [new Set(), new Date(), new URL('x:y'), Temporal.Now.instant()]) {
    t.throws(() => copied(Object.assign(value, { limit: 5 })), { code, message: /"limit"/ });
  }
});

test('plain data from zod, valibot, immer, a query string and another realm is accepted', (t) => {
  enableMapSet();
  const data = { id: 1, tags: ['a'], more: { none: {} } };
  const rich = { at: new Date(5), ids: new Set([1]), names: new Map([[1, 'a']]) };
  const { object, number, array, string, record, any, parse: parseWith } = valibot;
  const shape = { id: z.number(), tags: z.array(z.string()), more: z.record(z.string(), z.any()) };
  const values = {
    zod: z.object(shape).readonly().parse(data),
    valibot: parseWith(
      object({ id: number(), tags: array(string()), more: record(string(), any()) }),
      data,
    ),
    immer: produce(structuredClone({ ...data, tags: [] }), (draft) => void draft.tags.push('a')),
    'no prototype': Object.assign(Object.create(null), data),
    'a query string': Object.assign(parse(''), data),
    'an empty prototype': Object.assign(Object.create(Object.create(null)), data),
    'another realm': runInNewContext(`(${JSON.stringify(data)})`),
  };
  const richValues = [
    z.object({ at: z.date(), ids: z.set(z.any()), names: z.map(z.any(), z.any()) }).parse(rich),
    produce({ ...structuredClone(rich), ids: new Set() }, (draft) => void draft.ids.add(1)),
    runInNewContext('({ at: new Date(5), ids: new Set([1]), names: new Map([[1, "a"]]) })'),
  ];

  t.true(Object.isFrozen(values.immer) && Object.isFrozen(richValues[1].ids));
  for (const [where, encode] of Object.entries(encoders)) {
    for (const [name, value] of Object.entries(values))
      t.deepEqual(encode(value), encode(data), `${name} in ${where}`);
    if (where !== 'json') for (const value of richValues) t.deepEqual(encode(value), encode(rich));
  }
});

test.serial('a date of fake timers is accepted, although its class is a subclass', (t) => {
  const RealDate = Date;
  t.teardown(() => {
    globalThis.Date = RealDate;
  });
  globalThis.Date = class extends RealDate {};
  const faked = new Date(5);
  const during = copied(faked);
  globalThis.Date = RealDate;
  // @sinonjs/fake-timers, which Jest and Vitest use, hides its class like this.
  Object.defineProperty(faked, 'constructor', { value: RealDate });

  t.deepEqual([during.getTime(), copied(faked).getTime()], [5, 5]);
});

const temporalSources = [
  'new Temporal.Instant(-1n)',
  'new Temporal.Instant(8_640_000_000_000_000_000_000n)',
  'Temporal.ZonedDateTime.from("2026-10-25T02:30+01:00[Europe/Berlin][u-ca=japanese]")',
  'Temporal.ZonedDateTime.from("2026-10-25T02:30+02:00[Europe/Berlin][u-ca=japanese]")',
  // The offset was -00:44:30, which the text rounds.
  'new Temporal.ZonedDateTime(0n, "Africa/Monrovia")',
  'new Temporal.ZonedDateTime(-8_640_000_000_000_000_000_000n, "-12:00")',
  'Temporal.PlainDate.from("2026-02-28")',
  'Temporal.PlainDate.from("2026-02-28[u-ca=hebrew]")',
  'Temporal.PlainTime.from("23:59:59.000000001")',
  'Temporal.PlainDateTime.from("-000001-01-01T00:00:00.5")',
  'Temporal.PlainYearMonth.from({ year: 5784, monthCode: "M05L", calendar: "hebrew" })',
  'Temporal.PlainMonthDay.from("02-29")',
  'Temporal.Duration.from({ milliseconds: 1500 })',
  'Temporal.Duration.from({ seconds: 1, milliseconds: 500 })',
  'Temporal.Duration.from({ years: -1, weeks: -2, nanoseconds: -(2 ** 60) })',
];

test('every Temporal type comes back exactly, and only equal values have the same bytes', (t) => {
  const seen = new Set<string>();

  for (const source of temporalSources) {
    const [value, foreign] = instancesOf(source);
    const bytes = valueToBytes(value);
    t.deepEqual(outlineOf(copied(value)), outlineOf(value), source);
    for (const same of [foreign, copied(value), applyToJson(foreign, Infinity)])
      t.deepEqual(valueToBytes(same), bytes, source);
    t.is(String(codecs.json.encode(foreign)), JSON.stringify(value));
    seen.add(bytes.toString('hex'));
  }

  t.is(seen.size, temporalSources.length);
  const types = temporalSources.map((source) => instancesOf(source)[0].constructor.name);
  t.deepEqual([...new Set(types), 'Now'].sort(), Object.getOwnPropertyNames(Temporal).sort());
});

test('a URL and a Temporal value are kept as the field of an error, and as a shared reference', (t) => {
  const fields = { url: new URL('https://a.example/?q=雪#b'), at: new Temporal.Instant(1n) };
  const value = [Object.assign(new Error('x'), fields), fields.url];

  for (const [error, url] of [copied(value), copied(applyToJson(value, Infinity))]) {
    t.deepEqual(outlineOf({ ...error }), outlineOf(fields));
    t.is(url, error.url);
  }
});

test('a SuppressedError keeps its class and both of its errors', (t) => {
  const source = 'new SuppressedError(new TypeError("closed"), new RangeError("declined"), "two")';

  for (const error of instancesOf(source)) {
    for (const copy of [copied(error), copied(applyToJson(error, Infinity))]) {
      t.true(copy instanceof SuppressedError);
      t.deepEqual([copy, copy.error, copy.suppressed].map(String), [
        'SuppressedError: two',
        'TypeError: closed',
        'RangeError: declined',
      ]);
      t.deepEqual(valueToBytes(copy), valueToBytes(error));
    }
  }
});

test('an error is stored without its fields that cannot be stored, such as functions and sockets', (t) => {
  const data = { status: 500, issues: [{ path: ['name'] }] };
  const handles = { retry() {}, response: new Response(''), request: { socket: new Socket() } };
  const error = Object.assign(new Error('failed'), handles, data);

  for (const value of [error, applyToJson(error, Infinity)])
    t.deepEqual({ ...copied(value) }, data);
});

test('a RaftError is stored with its code and details', (t) => {
  const error = t.throws(() => codecs.balsa.encode(Symbol()));

  t.like(copied(error), {
    name: 'RaftError',
    message: error.message,
    code,
    details: error.details,
  });
});

test('the error for a rejected nested object gives its path, in every kind of container', (t) => {
  const [part] = instancesOf(instances['public fields']);
  const containers = {
    'value.a[1]': { a: [0, part] },
    'value.keys()': new Map([[part, 1]]),
    'value.get("a")': new Map([['a', part]]),
    'value.values()': new Set([part]),
    'value.cause': new Error('x', { cause: part }),
    'value.errors[0]': new AggregateError([part]),
    'value.price': Object.assign(new Error('x'), { price: part }),
  };

  for (const [path, value] of Object.entries(containers)) {
    t.is(t.throws(() => codecs.balsa.encode(value), { code }).details.path, path);
  }
});

test('the json codec rejects values such as a Map that JSON.stringify() would turn into {}', (t) => {
  const emptied = [new Map([[1, 2]]), new Set([1]), /a/, new Error('x'), new ArrayBuffer(1)];

  for (const part of [...emptied, new Blob([]), Promise.resolve()]) {
    t.is(t.throws(() => codecs.json.encode({ a: [part] }), { code }).details.path, 'value.a[0]');
  }
});

test('an error keeps its name, its message and its enumerable fields', (t) => {
  class Inherited extends Error {}
  Object.assign(Inherited.prototype, { name: 'Inherited', message: 'by default' });
  const errors = [
    new Inherited(),
    new AggregateError([new RangeError('first')], 'all'),
    Object.assign(new TypeError('x', { cause: 1 }), { code: 'E', body: Buffer.from('hi') }),
    Object.assign(new DOMException('x', 'AbortError'), { attempt: 2 }),
    t.throws(() => Buffer.alloc(-1)),
  ];
  const outline = (error) => {
    const { name, message, stack, cause, errors } = error;
    return { name, message, stack, cause, errors, fields: { ...error } };
  };

  for (const error of errors) {
    t.deepEqual(outline(copied(error)), outline(error));
    t.deepEqual(codecs.balsa.encode(copied(error)), codecs.balsa.encode(error));
  }
});

test('a subclass of DOMException with its own Symbol.toStringTag keeps its name and message', (t) => {
  class Quota extends DOMException {}
  Object.defineProperty(Quota.prototype, Symbol.toStringTag, { value: 'QuotaExceededError' });

  const copy = copied(new Quota('too much', 'QuotaExceededError'));

  t.true(copy instanceof DOMException);
  t.like(copy, { name: 'QuotaExceededError', message: 'too much' });
});

test('a QuotaExceededError keeps its quota and the requested amount', (t) => {
  const copy = copied(copied(new QuotaExceededError('too much', { quota: 1, requested: 2 })));

  t.like(copy, { name: 'QuotaExceededError', message: 'too much', quota: 1, requested: 2 });
});

test('an unrelated class named QuotaExceededError is rejected for its getter', (t) => {
  class QuotaExceededError extends Error {
    #plan = 'free';
    get plan() {
      return this.#plan;
    }
  }

  t.throws(() => copied(new QuotaExceededError()), { message: /"plan"/ });
});
