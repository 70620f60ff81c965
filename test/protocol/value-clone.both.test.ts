/**
 * Tests that encoding and decoding a value gives the same result as `structuredClone()`, and that a
 * value that cannot be stored is rejected with RAFT_VALUE_NOT_CLONEABLE.
 */
import assert from 'node:assert/strict';
import { createSecretKey } from 'node:crypto';
import { BlockList, SocketAddress } from 'node:net';
import { compileFunction, runInNewContext, Script } from 'node:vm';
import test from 'ava';
import * as fc from 'fast-check';
import { isRaftError } from '../../src/base/errors.ts';
import { valueToBytes } from '../../src/protocol/value.ts';
import { trials } from '../support/seeds.ts';
import { anyValue, copied, decoded, outline, plainValue, withStack } from './values.ts';

const runs = { numRuns: trials(200, 20_000) };

function pathOfRefusal(value: unknown): unknown {
  try {
    valueToBytes(value);
    return 'accepted';
  } catch (error) {
    if (!isRaftError(error, 'RAFT_VALUE_NOT_CLONEABLE')) throw error;
    return error.details['path'];
  }
}

for (const [name, values] of Object.entries({ 'plain data': plainValue, anything: anyValue })) {
  test(`a decoded value equals its structured clone, and encodes to the same bytes again: ${name}`, async (t) => {
    const property = fc.property(values, (value) => {
      const bytes = valueToBytes(value);

      assert.deepStrictEqual(outline(decoded(bytes)), outline(structuredClone(value)));
      assert.deepStrictEqual(valueToBytes(decoded(bytes)), bytes);
    });

    await t.notThrowsAsync(fc.assert(property, runs));
  });
}

test('a leading U+FEFF (byte order mark) is preserved in strings of any length, including nested ones', (t) => {
  for (const length of [0, 20, 61, 62, 300, 70_000]) {
    const text = `\ufeff${'x'.repeat(length)}`;
    for (const value of [text, { text }, [text], { [text]: 1 }, new Set([text])]) {
      t.deepEqual(copied(value), value);
    }
  }
});

test('platform objects such as Blob and MessagePort are rejected, and the error gives their path', async (t) => {
  const { port1 } = new MessageChannel();
  port1.close();
  const objects = {
    blob: new Blob(['x']),
    file: new File(['x'], 'name'),
    subclass: new (class Address extends URL {})('x:y'),
    withProperty: Object.assign(new URL('x:y'), { note: 1 }),
    parameters: new URLSearchParams('a=1'),
    headers: new Headers({ a: '1' }),
    response: new Response('x'),
    form: new FormData(),
    stream: new ReadableStream(),
    controller: new AbortController(),
    signal: AbortSignal.abort(),
    target: new EventTarget(),
    decoder: new TextDecoder(),
    port: port1,
    key: createSecretKey(Buffer.from('secret')),
    cryptoKey: await crypto.subtle.generateKey({ name: 'HMAC', hash: 'SHA-256' }, true, ['sign']),
    blockList: new BlockList(),
    address: new SocketAddress({}),
    script: new Script('1'),
    shared: new SharedArrayBuffer(1),
    collator: new Intl.Collator(),
    segments: new Intl.Segmenter().segment('a'),
    weak: new WeakRef({}),
    promise: Object.assign(Promise.resolve(), { note: 1 }),
    foreignPromise: runInNewContext('Promise.resolve()'),
    iterator: [1].values(),
    generator: (function* () {})(),
    arguments: compileFunction('return arguments')(1),
    module: await import('node:os'),
    symbol: Object(Symbol('s')),
  };

  for (const [name, object] of Object.entries(objects)) {
    t.is(pathOfRefusal(object), 'value', name);
    t.is(pathOfRefusal({ list: [1, object] }), 'value.list[1]', name);
    t.is(pathOfRefusal(new Error('x', { cause: object })), 'value.cause', name);
  }
});

test('a built-in object keeps its contents, even if its properties are redefined', (t) => {
  const values = [
    Object.assign(new Date(5), { getTime: () => 6 }),
    Object.defineProperty([1, 2], 0, { enumerable: false }),
    Object.defineProperty(/a/g, 'flags', { value: 'i' }),
  ];

  for (const value of values) t.deepEqual(outline(copied(value)), outline(structuredClone(value)));
});

test('an object from another VM context is encoded to the same bytes as an equal local object', (t) => {
  const sources = [
    '({ list: [1, new Date(5), new Uint8Array(1)], point: { x: 1 } })',
    '[new Map([[1, new Set([/a/g])]]), Object(1n), new Int16Array(1), new ArrayBuffer(1)]',
    'Object.assign(new TypeError("x", { cause: 1 }), { stack: "S" })',
  ];

  for (const source of sources) {
    t.deepEqual(
      valueToBytes(runInNewContext(source)),
      valueToBytes(new Script(source).runInThisContext()),
    );
  }
});

test('a DOMException and an error that is its own cause survive a round trip', (t) => {
  const circular = withStack(new Error('x', { cause: 1 }));
  circular.cause = circular;

  const [reason, error] = copied([
    withStack(new DOMException('late', 'TimeoutError')),
    circular,
  ]) as [DOMException, Error];

  t.true(reason instanceof DOMException);
  t.like(reason, { name: 'TimeoutError', message: 'late', code: 23, stack: 'S' });
  t.is(error.cause, error);
});

test('a Float16Array survives a round trip, or throws RAFT_VALUE_UNREADABLE if Node.js lacks that class', (t) => {
  const bytes = Buffer.from('07170c02003e', 'hex');
  const Halves = Reflect.get(globalThis, 'Float16Array');

  if (Halves === undefined) {
    t.throws(() => decoded(bytes), {
      code: 'RAFT_VALUE_UNREADABLE',
      message: /Float16Array, which Node\.js \S+ does not support/,
    });
  } else {
    t.deepEqual(valueToBytes(new Halves([1.5])), bytes);
    t.deepEqual(outline(decoded(bytes)), outline(new Halves([1.5])));
  }
});

test('a getter whose result changes is encoded exactly as one of its results', (t) => {
  const responses = [1, -0, new Map([[1, 2]]), 'text', '\ud800'];

  for (const first of responses) {
    for (const later of responses) {
      let count = 0;
      const bytes = valueToBytes({
        get part() {
          return count++ === 0 ? first : later;
        },
      });

      t.true([first, later].some((part) => valueToBytes({ part }).equals(bytes)));
    }
  }
});

test('encoding works even if a getter deletes a property or encodes another value', (t) => {
  const value: { first: unknown; gone?: number; last: string } = {
    get first() {
      delete value.gone;
      return copied({ other: 'value' });
    },
    gone: 1,
    last: 'z',
  };

  t.deepEqual(copied(value), { first: { other: 'value' }, last: 'z' });
});

test('a getter that throws or a revoked proxy causes RAFT_VALUE_NOT_CLONEABLE, with the path', (t) => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  const throwing = (thrown: unknown): object => ({
    get part(): never {
      throw thrown;
    },
  });

  t.is(pathOfRefusal(proxy), 'value');
  t.is(pathOfRefusal(new Map([[Object.create(null), proxy]])), 'value.get([object Object])');
  for (const thrown of [undefined, Symbol('s'), Object.create(null), new RangeError('x')]) {
    t.is(pathOfRefusal(throwing(thrown)), 'value.part');
  }
});

test('a typed array or DataView is rejected if its buffer was transferred or has become too short', (t) => {
  const moved = new ArrayBuffer(8);
  const shrunk = Reflect.construct(ArrayBuffer, [8, { maxByteLength: 8 }]);
  const views = [moved, shrunk].flatMap((buffer: ArrayBuffer) => [
    new Uint8Array(buffer, 4, 4),
    new Float32Array(buffer, 4, 1),
    new DataView(buffer, 4, 4),
  ]);

  structuredClone(moved, { transfer: [moved] });
  shrunk.resize(2);

  for (const view of [...views, moved]) {
    t.is(pathOfRefusal(view), 'value');
    t.is(pathOfRefusal({ view }), 'value.view');
  }
});
