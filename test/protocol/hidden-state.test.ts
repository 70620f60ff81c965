/**
 * Tests which objects the codecs store, and which they reject because storing them would silently
 * lose data. Hidden state is data that a codec cannot see, such as private fields, WeakMap entries
 * and closures. A codec converts values to bytes, and `balsa` is the default one.
 */
import { EventEmitter } from 'node:events';
import { Socket } from 'node:net';
import { runInNewContext, runInThisContext } from 'node:vm';
import test from 'ava';
import { transformSync } from 'esbuild';
import { applyToJson } from '../../src/features/shared/to-json.js';
import { codecs } from '../../src/protocol/codecs.js';
import { copied } from './values.js';

const code = 'RAFT_VALUE_NOT_CLONEABLE';
const money = 'class Money { unit = 1; #cents = 5; get cents() { return this.#cents; } }';

/** Source code that evaluates to an instance. It is kept in strings so that it is not compiled. */
const hidden = {
  'only private fields': 'new (class { #cents = 5 })()',
  'private and public fields': `new (${money})()`,
  'inherited private fields': `new (class extends (${money}) { more = 1 })()`,
  'minified private fields': 'new (class{a=1;m(){}#e;n(){return this.#e}})()',
  'a private field after odd tokens': `new (class {
    a = /['"{\`]/.source; b = 4 / 2; // it's {
    c() { return \`\${{ d: \`\${'}'}\` }.d} {\` / 2 + /[/]{/; }
    #cents = 5
  })()`,
  'a compiled private field': `${transformSync(money, { target: 'es2020' }).code}; new Money()`,
  'a compiled and minified private field': `${transformSync(money, { target: 'es2020', minify: true }).code}; new Money()`,
  'a WeakMap behind a method': `const cents = new WeakMap();
    function Money() { this.unit = 1; cents.set(this, 5); }
    Money.prototype.cents = function () { return cents.get(this); }; new Money()`,
  'a WeakMap behind a function': `const map = new WeakMap(), own = (o) => map.get(o);
    const made = new (class { unit = 1; get cents() { return own(this).cents; } })();
    map.set(made, { cents: 5 }); made`,
  'a symbol':
    'const c = Symbol(); new (class { unit = 1; [c] = 5; get cents() { return this[c]; } })()',
  'only a symbol': 'new (class { [Symbol()] = 5 })()',
  'a WeakMap with a list':
    'const m = new WeakMap(); new (class { a = m.set(this, [1, 2],).size })()',
  'a non-enumerable property': `Object.defineProperty(
    new (class { unit = 1; get cents() { return this._cents; } })(), '_cents', { value: 5 })`,
  'a property that the class hides': `new (class { unit = 1;
    constructor() { Object.defineProperty(this, 'cents', { get: () => 5 }); } })()`,
  'private fields in a class named Buffer': 'new (class Buffer { size = 1; #items = [] })()',
  'a closure': '((cents) => new (class { get cents() { return cents; } })())(5)',
  'private fields in an array': 'new (class extends Array { #total = 5 })()',
  'private fields in a map': 'new (class extends Map { #total = 5 })()',
  'private fields in an error': 'new (class extends Error { #status = 5 })()',
  'private fields in a byte array': 'new (class extends Uint8Array { #bits = 5 })(1)',
  'a field of a date': 'new (class extends Date { zone = "UTC" })()',
  'a field of a set': 'Object.assign(new Set(), { limit: 5 })',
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
  'a byte array': 'new (class extends Uint8Array { toJSON() {} })(1)',
};

/** Each has the data `{ a: 1 }`, and nothing else. */
const visible = {
  'methods and getters': 'new (class { a = 1; m() {} get b() { return this.a + 1; } })()',
  'private methods':
    'new (class { a = 1; #m() {} get #g() {} async *#n() {} o() { this.#m(); } })()',
  'static private fields': 'new (class { static #count = 0; static is = #count in this; a = 1 })()',
  'a hash in text': `new (class { /* #a; */ a = ['#b;', "#c;", \`#d;\${1}#e;\`, /#f;/].length - 3; // #g;
  })()`,
  'a nested class': 'new (class { a = 1; make() { return class { #b }; } })()',
  'a getter that passes this on':
    'new (class { a = 1; get text() { return JSON.stringify(this); } })()',
  'a symbol as a brand': 'new (class { [Symbol.for("immer-draftable")] = true; a = 1 })()',
  'brands and computed keys': `new (class { [Symbol.for("immer-draftable")] = true;
    [Symbol.toStringTag] = 'Row'; a = 1; field(name) { return this[name]; } })()`,
  "lodash's set": 'new (class { a = 1; put(path, value) { _.set(this, path, value); } })()',
  'Reflect.set': 'new (class { constructor() { Reflect.set(this, "a", 1); } })()',
  'an ES5 class': 'function Row() { this.a = 1; } Row.prototype.m = function () {}; new Row()',
  'no prototype': 'Object.assign(Object.create(null), { a: 1 })',
};

/** Makes the instance in this realm and in another one, as under Jest. */
function instancesOf(source: string): unknown[] {
  return [runInThisContext(`(() => eval(${JSON.stringify(source)}))()`), runInNewContext(source)];
}

test('the balsa codec rejects an object with hidden state with RAFT_VALUE_NOT_CLONEABLE', (t) => {
  for (const [name, source] of Object.entries(hidden)) {
    for (const value of instancesOf(source)) {
      t.throws(() => codecs.balsa.encode(value), { code, message: /keeps state in/ }, name);
    }
  }
});

test('the balsa codec rejects an object with a toJSON() method with RAFT_VALUE_NOT_CLONEABLE', (t) => {
  for (const [name, source] of Object.entries(withToJson)) {
    for (const value of instancesOf(source)) {
      t.throws(() => codecs.balsa.encode(value), { code, message: /has a toJSON/ }, name);
    }
  }
});

test('an instance whose data is all visible is stored by both codecs', (t) => {
  for (const [name, source] of Object.entries(visible)) {
    for (const value of instancesOf(source)) {
      t.deepEqual(copied(value), { a: 1 }, name);
      t.is(String(codecs.json.encode(value)), '{"a":1}', name);
    }
  }
  t.deepEqual(copied(new (class {})()), {});
  t.deepEqual(copied({ toJSON: 'data' }), { toJSON: 'data' });
  t.like(copied(Object.assign(new (class extends EventEmitter {})(), { a: 1 })), { a: 1 });
});

test('an instance without fields is stored if its getters only compute from fields', (t) => {
  const filter = `new (class { get isEmpty() { return this.query === undefined; }
    get [Symbol.toStringTag]() { return 'Filter'; } })()`;

  for (const value of instancesOf(filter)) t.deepEqual(copied(value), {});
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
  const [part] = instancesOf(hidden['only private fields']);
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

test('the json codec calls toJSON(), and rejects values such as a Map that JSON.stringify() would turn into {}', (t) => {
  const [instance] = instancesOf(hidden['private and public fields']);
  const emptied = [new Map([[1, 2]]), new Set([1]), /a/, new Error('x'), new ArrayBuffer(1)];

  for (const part of [instance, ...emptied, new Blob([]), Promise.resolve()]) {
    t.is(t.throws(() => codecs.json.encode({ a: [part] }), { code }).details.path, 'value.a[0]');
  }
  t.is(String(codecs.json.encode(Object.assign(instance, { toJSON: () => 5 }))), '5');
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
  // Older versions of Node.js lack the class.
  const Quota =
    globalThis.QuotaExceededError ??
    class QuotaExceededError extends DOMException {
      #amounts;
      constructor(message, amounts) {
        super(message, 'QuotaExceededError');
        this.#amounts = amounts;
      }
      get quota() {
        return this.#amounts.quota;
      }
      get requested() {
        return this.#amounts.requested;
      }
    };

  const copy = copied(copied(new Quota('too much', { quota: 1, requested: 2 })));

  t.like(copy, { name: 'QuotaExceededError', message: 'too much', quota: 1, requested: 2 });
});

test('an unrelated class named QuotaExceededError is rejected for its private fields', (t) => {
  class QuotaExceededError extends Error {
    #plan = 'free';
    get plan() {
      return this.#plan;
    }
  }

  t.throws(() => copied(new QuotaExceededError()), { message: /private fields/ });
});
