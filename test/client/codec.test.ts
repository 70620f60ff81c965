/** Tests edge cases of the `balsa`, `json` and `bytes` codecs, which convert values to bytes. */
import test from 'ava';
import { codecs } from '../../src/api/codec.ts';

test("the balsa codec distinguishes another codec's data from an unreadable value", (t) => {
  const { decode } = codecs.balsa;

  t.throws(() => decode(codecs.json.encode({ a: 1 })), { code: 'RAFT_INVALID_OPTION' });
  t.throws(() => decode(Uint8Array.of(7, 99)), { code: 'RAFT_VALUE_UNREADABLE' });
});

test('the balsa codec reads a large value only once, and a later encode does not overwrite its bytes', (t) => {
  const text = 'x'.repeat(100_000);
  let reads = 0;

  const bytes = codecs.balsa.encode({
    get text() {
      reads += 1;
      return text;
    },
  });
  codecs.balsa.encode({ other: 1 });

  t.is(reads, 1);
  t.deepEqual(codecs.balsa.decode(bytes), { text });
});

test('the json codec round-trips unusual strings, such as a BOM or __proto__, as values and keys', (t) => {
  const { encode, decode } = codecs.json;

  for (const text of ['\ufeffa', '\ud800', '\ufffd', '\0', '__proto__']) {
    t.is(decode(encode(text)), text);
    t.deepEqual(Object.entries(decode(encode({ [text]: text })) as object), [[text, text]]);
  }
});

test("the json codec rejects invalid UTF-8 and another codec's data", (t) => {
  const { decode } = codecs.json;

  t.throws(() => decode(Buffer.from('"é"', 'latin1')), { code: 'RAFT_VALUE_UNREADABLE' });
  t.throws(() => decode(codecs.balsa.encode(1_000)), { code: 'RAFT_INVALID_OPTION' });
});

test('an empty byte array is stored, and one whose buffer was transferred is rejected', (t) => {
  const moved = new Uint8Array(3);
  structuredClone(moved.buffer, { transfer: [moved.buffer] });

  for (const { encode, decode } of [codecs.balsa, codecs.bytes]) {
    t.deepEqual(decode(encode(Buffer.alloc(0))), Buffer.alloc(0));
    t.throws(() => encode(moved), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
  }
});
