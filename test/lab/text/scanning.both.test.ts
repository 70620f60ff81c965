/** Tests the JSON and EDN parsers with very long input and with duplicate keys. */
import { parseEdn } from '../../../src/lab/check/formats/edn.ts';
import { readHistory } from '../../../src/lab/check/history.ts';
import { parseJson } from '../../../src/lab/check/json.ts';
import { parseDocument } from '../../../src/lab/text/json-document.ts';
import { soak, test } from '../../support/soak.ts';

soak(
  'a string or a run of whitespace with 12 million characters does not overflow the stack',
  async (t) => {
    const long = `${'x'.repeat(12e6)}"\\`;
    const quoted = JSON.stringify(long);
    const gap = ' '.repeat(12e6);

    t.true(parseEdn(gap + quoted).value === long);
    t.is(parseJson(`[${quoted},9007199254740993,1e100]`)[1], 9007199254740993n);
    t.deepEqual(await readHistory([Buffer.from(`[\n${gap}]`)]), []);
    t.throws(() => parseDocument(`[${quoted},]`), { message: /trailing comma/ });
  },
);

test('a duplicate key in a JSON object or an EDN map is rejected', (t) => {
  t.throws(() => parseDocument('{"a":{"b":1},\n"a":2}'), {
    message: 'Line 2 repeats the key "a". A key may appear only once in an object.',
  });
  t.throws(() => parseEdn('{:value 1 :value 2}'), { message: /duplicate key/ });
  t.deepEqual(parseDocument('{"a":{"a":"a","b":":"},"b":1}'), { a: { a: 'a', b: ':' }, b: 1 });
});
