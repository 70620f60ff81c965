/**
 * Tests `encodeValue()` and `decodeValue()`: which values survive a round trip, which are rejected,
 * and that equal values have equal bytes. `cas` (compare-and-swap) compares values by their bytes.
 * A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */
import assert from 'node:assert/strict';
import test from 'ava';
import { isRaftError } from '../../src/base/errors.ts';
import { withoutBufferMarks } from '../../src/protocol/encoding/tags.ts';
import { decodeValue, encodeValue, valueByteLength } from '../../src/protocol/value.ts';

const memory = Buffer.from(new SharedArrayBuffer(1 << 20));

function encode(value: unknown, at = 0): Buffer {
  const end = encodeValue(value, memory, at);
  assert.notEqual(end, -1);
  return Buffer.from(memory.subarray(at, end));
}

function roundTrip(value: unknown): unknown {
  const bytes = encode(value, 3);
  const decoded = decodeValue(bytes, 0, bytes.length);
  assert.equal(valueByteLength(value), bytes.length);
  return decoded;
}

function refusal(value: unknown): { code: unknown; path: unknown } {
  try {
    encodeValue(value, memory, 0);
  } catch (error) {
    if (!isRaftError(error)) throw error;
    const { path } = error.details as { path?: unknown };
    return { code: error.code, path };
  }
  return { code: undefined, path: undefined };
}

test('values that MessagePack cannot represent, such as -0, sparse arrays and Maps, survive a round trip', (t) => {
  const shared = { a: 1 };
  const sparse: unknown[] = [1];
  sparse[2] = 3;
  const holed: unknown[] = [undefined];
  holed[2] = undefined;
  const named = Object.assign([1, 2], { name: 'x' });
  const both = Object.assign([...named], { name: 'x' });
  delete both[0];
  const values: unknown[] = [
    -0,
    [-0],
    '\ud800 alone',
    { '\udc00': 1 },
    sparse,
    named,
    both,
    { [Symbol.toStringTag]: 'Named', a: 1 },
    { toJSON: 1, constructor: 2, hasOwnProperty: 3 },
    JSON.parse('{"__proto__": {"a": 1}}'),
    new Map<unknown, unknown>([[{ a: 1 }, new Set([1, 'b'])]]),
    /a+b/giu,
    new Float64Array([1, -0, Number.NaN]),
    new DataView(new ArrayBuffer(3)),
    new ArrayBuffer(5),
    2n ** 200n,
    Object(5n),
    { shared, again: shared },
    holed,
  ];

  for (const value of values) t.deepEqual(roundTrip(value), structuredClone(value));
  t.true(Object.is(roundTrip(-0), -0));
  t.false(1 in (roundTrip(sparse) as unknown[]));
});

test('shared references and cycles inside a value are preserved', (t) => {
  const part = { a: 1 };
  const cyclic: { parts: unknown[]; self?: unknown } = { parts: [part, part] };
  cyclic.self = cyclic;

  const back = roundTrip(cyclic) as { self: unknown; parts: [unknown, unknown] };

  t.is(back.self, back);
  t.is(back.parts[0], back.parts[1]);
  const [a, b] = roundTrip([part, part]) as [unknown, unknown];
  t.is(a, b);
});

test('an invalid Date, and an error with its cause and stack, survive a round trip', (t) => {
  const error = new RangeError('too far', { cause: { miles: 3 } });

  const bytes = encode([new Date(Number.NaN), error]);
  const [date, back] = decodeValue(bytes, 0, bytes.length) as [Date, RangeError];

  t.true(Number.isNaN(date.getTime()));
  t.is(back.message, 'too far');
  t.deepEqual(back.cause, { miles: 3 });
  t.is(back.stack, error.stack);
  t.true(back instanceof RangeError);
  const disguised = Object.setPrototypeOf(new Error('x'), Object.prototype);
  t.true(roundTrip(disguised) instanceof Error);
});

test('Buffers and Uint8Arrays each keep their class, even when they are mixed in one value', (t) => {
  const [buffer, plain] = [() => Buffer.from('a pool holds more'), () => Uint8Array.of(1, 2)];
  const mix = (length: number) => Array.from({ length }, (_, at) => (at % 3 ? plain() : buffer()));
  const twice = buffer();
  const values = [
    ...[buffer(), plain(), Buffer.alloc(0), new Uint8Array(0), [Buffer.alloc(0), plain()]],
    ...[{ part: buffer() }, { part: plain() }, mix(2), mix(9), mix(2_000)],
    ...[new Map([[buffer(), plain()]]), new Set([buffer()]), [twice, plain(), twice, buffer()]],
    [new Int16Array(1), buffer(), new ArrayBuffer(1), plain()],
  ];

  for (const value of values) t.deepEqual(roundTrip(value), value);
  t.deepEqual(roundTrip(new Uint8Array(new SharedArrayBuffer(2)).fill(7)), Uint8Array.of(7, 7));
});

test('a decoded byte array has its own ArrayBuffer, except that a small Buffer uses the Buffer pool', (t) => {
  // Newer versions of Node.js allocate a little more than `Buffer.poolSize` for the pool.
  const poolBytes = Buffer.allocUnsafe(100).buffer.byteLength;
  for (const length of [0, 1, 100, 5_000]) {
    for (const bytes of [Buffer.alloc(length), new Uint8Array(length)]) {
      const isPooled = Buffer.isBuffer(bytes) && length === 100;
      const copies = [...roundTrip([bytes]), ...roundTrip(new Set([bytes]))];

      t.is(roundTrip(bytes).buffer.byteLength, isPooled ? poolBytes : length);
      for (const { buffer } of copies) t.is(buffer.byteLength, length);
    }
  }
});

test('an object that occurs twice is decoded as one object, however many objects precede it', (t) => {
  for (const length of [1, 62, 63, 64, 65, 200]) {
    const list = Array.from({ length }, () => ({}));
    for (const at of [0, length - 1]) {
      const copy = roundTrip([...list, list[at]]);

      t.is(copy[length], copy[at]);
    }
  }
});

test('only the bytes of a typed array are stored, not the rest of its ArrayBuffer', (t) => {
  const pool = new ArrayBuffer(8192);
  const view = new Uint16Array(pool, 512, 2);

  const bytes = encode({ view });
  const back = (roundTrip({ view }) as { view: Uint16Array }).view;

  t.true(bytes.length < 100);
  t.is(back.buffer.byteLength, 4);
});

test('a value that structuredClone() rejects is rejected, and the error gives the path of the bad part', (t) => {
  const code = 'RAFT_VALUE_NOT_CLONEABLE';
  const getter = {
    get broken(): never {
      throw new Error('no');
    },
  };
  const cyclic: { on: unknown; self?: unknown } = { on: () => {} };
  cyclic.self = cyclic;

  t.deepEqual(
    refusal(() => {}),
    { code, path: 'value' },
  );
  t.deepEqual(refusal(Symbol('s')), { code, path: 'value' });
  t.deepEqual(refusal({ a: [1, { greet() {} }] }), { code, path: 'value.a[1].greet' });
  t.deepEqual(refusal({ 'two words': Symbol('s') }), { code, path: 'value["two words"]' });
  t.deepEqual(refusal(new Map([['k', () => {}]])), { code, path: 'value.get("k")' });
  t.deepEqual(refusal(new Map([[() => {}, 'v']])), { code, path: 'value.keys()' });
  t.deepEqual(refusal(new Set([Symbol('s')])), { code, path: 'value.values()' });
  t.deepEqual(refusal({ p: Promise.resolve() }), { code, path: 'value.p' });
  t.deepEqual(refusal({ w: new WeakMap() }), { code, path: 'value.w' });
  t.deepEqual(refusal({ proxy: new Proxy({}, {}) }), { code, path: 'value.proxy' });
  t.deepEqual(refusal({ getter }), { code, path: 'value.getter.broken' });
  t.deepEqual(refusal(cyclic), { code, path: 'value.on' });
});

test('a SharedArrayBuffer, Blob or WebAssembly module is rejected, although structuredClone() accepts it', (t) => {
  const code = 'RAFT_VALUE_NOT_CLONEABLE';
  const { Module: WasmModule } = Reflect.get(globalThis, 'WebAssembly');
  const header = [0, 97, 115, 109, 1, 0, 0, 0];

  t.deepEqual(refusal({ s: new SharedArrayBuffer(8) }), { code, path: 'value.s' });
  t.deepEqual(refusal({ b: new Blob(['x']) }), { code, path: 'value.b' });
  t.deepEqual(refusal(new WasmModule(new Uint8Array(header))), { code, path: 'value' });
});

test('bytes whose buffer was transferred away are rejected, not stored as empty', (t) => {
  const bytes = new Uint8Array(3);
  structuredClone(bytes.buffer, { transfer: [bytes.buffer] });

  t.is(refusal(bytes).code, 'RAFT_VALUE_NOT_CLONEABLE');
});

const nestings: Readonly<Record<string, (value: unknown) => unknown>> = {
  array: (value) => [value],
  object: (value) => ({ value }),
  'value of a Map': (value) => new Map([['k', value]]),
  'key of a Map': (value) => new Map([[value, 'v']]),
  Set: (value) => new Set([value]),
  cause: (value) => new Error('x', { cause: value }),
};

function nest(levels: number, wrap: (value: unknown) => unknown = (value) => [value]): unknown {
  let value: unknown = 'core';
  for (let i = 0; i < levels; i++) value = wrap(value);
  return value;
}

test('a value can be nested 1,000 levels deep in any kind of container, but 1,001 levels are rejected @slow', (t) => {
  for (const [name, wrap] of Object.entries(nestings)) {
    const bytes = encode(nest(1_000, wrap));

    t.is(valueByteLength(nest(1_000, wrap)), bytes.length, name);
    const back = decodeValue(bytes, 0, bytes.length);
    t.true(encode(back).equals(bytes), name);
    t.deepEqual(refusal(nest(1_001, wrap)), { code: 'RAFT_VALUE_NOT_CLONEABLE', path: 'value' });
  }
  t.is(JSON.stringify(roundTrip(nest(1_000))), JSON.stringify(nest(1_000)));
  t.is(encode(nest(1_000))[0], 7, 'MessagePack is not trusted with it');
  t.is(refusal(nest(200_000)).code, 'RAFT_VALUE_NOT_CLONEABLE');
});

test('with the call stack nearly full, a value is either rejected or encoded to the same bytes as usual', (t) => {
  for (const value of [nest(40), nest(60, nestings['object']), nest(80)]) {
    const form = encode(value);
    let refusals = 0;
    const atTheEndOfTheStack = (): Buffer => {
      try {
        return atTheEndOfTheStack();
      } catch (error) {
        // This frame has slightly more stack space than the one that threw.
        if (isRaftError(error, 'RAFT_VALUE_NOT_CLONEABLE')) refusals += 1;
        return encode(value);
      }
    };

    t.true(atTheEndOfTheStack().equals(form));
    t.true(refusals > 0, 'what does not fit on the stack is refused, not stored in another form');
  }
});

test('an object without a prototype is encoded to the same bytes as a plain object with the same properties', (t) => {
  const bare = Object.assign(Object.create(null), { x: 1 });

  t.true(encode(bare).equals(encode({ x: 1 })));
  t.true(encode([bare]).equals(encode([{ x: 1 }])));
});

test('an array is encoded to the same bytes whether V8 represents it as holey or packed', (t) => {
  const holey = new Array<unknown>(2).fill('x');
  const grown: unknown[] = [];
  grown[1] = 'x';
  grown[0] = 'x';
  const inMap = (list: unknown): Buffer => encode(new Map([['list', list]]));

  t.true(inMap(holey).equals(inMap(['x', 'x'])));
  t.true(inMap(grown).equals(inMap(['x', 'x'])));
  t.true(encode(nest(100, (v) => new Array(1).fill(v))).equals(encode(nest(100))));
});

test('equal values have equal bytes and different values do not, which cas relies on', (t) => {
  const equal: [unknown, unknown][] = [
    ['abc', `a${'bc'}`],
    ['é', 'é'],
    [
      { a: 1, b: [2, null] },
      { a: 1, b: [2, null] },
    ],
    [new Date(5), new Date(5)],
    [Buffer.from('ab'), new Uint8Array([97, 98])],
    [{ x: Buffer.from('ab') }, { x: new Uint8Array([97, 98]) }],
    [
      [Buffer.from('a'), Uint8Array.of(1), -0],
      [Uint8Array.of(97), Uint8Array.of(1), -0],
    ],
    [1.5, 3 / 2],
    [Number.NaN, 0 / 0],
    [new Map([['a', 1]]), new Map([['a', 1]])],
  ];
  const different: [unknown, unknown][] = [
    ['1', 1],
    [1, 1n],
    [0, -0],
    [null, undefined],
    ['a', Buffer.from('a')],
    [
      { a: 1, b: 2 },
      { b: 2, a: 1 },
    ],
  ];

  for (const [a, b] of equal) t.true(encode(b).equals(withoutBufferMarks(encode(a))));
  for (const [a, b] of different) t.false(encode(a).equals(encode(b)));
});

test('the bytes of a value do not depend on what was encoded before', (t) => {
  const value = { name: 'x', tags: ['a'], nested: { name: 'y' } };

  const first = encode(value);
  for (let i = 0; i < 200; i++) encode({ [`key${i}`]: i, name: [{ [`deep${i}`]: 'z' }] });

  t.true(encode(value).equals(first));
});

test('encodeValue() returns -1 and does not overrun the buffer if the value does not fit', (t) => {
  const values = [
    'ascii',
    'é'.repeat(20),
    '\ud800',
    'x'.repeat(300),
    new Uint8Array(9),
    { a: 1 },
    new Map(),
  ];
  for (const value of values) {
    const byteLength = valueByteLength(value);
    const target = Buffer.alloc(byteLength + 8, 0xee);

    for (let capacity = 0; capacity < byteLength; capacity++) {
      t.is(encodeValue(value, target, 4, 4 + capacity), -1);
      t.is(target[4 + capacity], 0xee, 'not a byte beyond the room is written');
    }

    t.is(encodeValue(value, target, 4, 4 + byteLength), 4 + byteLength);
    t.is(target.readUInt32LE(byteLength + 4), 0xeeeeeeee);
  }
});

test('a decoded value is a copy, so overwriting the source buffer does not change it (pitfall 42)', (t) => {
  const values = [
    'text',
    'é',
    new Uint8Array([1, 2, 3]),
    { blob: new Uint8Array([4]), s: 'x' },
    new Map([['a', new Uint16Array([9])]]),
  ];
  for (const value of values) {
    const end = encodeValue(value, memory, 0);
    const decoded = decodeValue(memory, 0, end);

    memory.fill(0xff, 0, end);

    t.deepEqual(decoded, structuredClone(value));
  }
});

test('modifying a value after it was encoded does not change the encoded bytes (pitfall 42)', (t) => {
  const value = { list: [1], bytes: new Uint8Array([1]) };
  const bytes = encode(value);

  value.list.push(2);
  value.bytes[0] = 9;

  t.deepEqual(decodeValue(bytes, 0, bytes.length), { list: [1], bytes: new Uint8Array([1]) });
});

test('decoding bytes with an unknown tag throws RAFT_VALUE_UNREADABLE', (t) => {
  const error = t.throws(() => decodeValue(Buffer.from([99, 1]), 0, 2));

  t.true(isRaftError(error, 'RAFT_VALUE_UNREADABLE'));
});

test('a decoded Uint8Array is unaffected by writes to its source or to another decoded copy', (t) => {
  for (const length of [1, 64, 65, 100, 1024, 1025]) {
    const source = Buffer.alloc(length + 1, 7);
    const end = encodeValue(new Uint8Array(length).fill(7), source, 0, source.length);
    const [first, second] = [decodeValue(source, 0, end), decodeValue(source, 0, end)];
    if (!(first instanceof Uint8Array && second instanceof Uint8Array)) throw new Error('no bytes');
    source.fill(0);
    first.fill(1);

    t.deepEqual(second, new Uint8Array(length).fill(7), `${length} bytes`);
    t.is(Object.getPrototypeOf(second), Uint8Array.prototype);
    if (second.buffer.byteLength > length) transfer(second.buffer as ArrayBuffer);
    t.is(second.byteLength, length, 'what shares its memory with others was moved away');
  }
});

/** Tries to transfer a buffer, and does nothing if it is untransferable. */
function transfer(memory: ArrayBuffer): void {
  const { port1, port2 } = new MessageChannel();
  try {
    port1.postMessage(memory, [memory]);
  } catch (error) {
    if (!(error instanceof DOMException && error.name === 'DataCloneError')) throw error;
  } finally {
    port1.close();
    port2.close();
  }
}
