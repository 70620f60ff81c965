/**
 * Tests that values are formatted as Python formats them, which is needed by `balsa chi`, which
 * reimplements the teaching tool chistributed.
 */
import test from 'ava';
import { type JsonValue, pythonLiteral, pythonText } from '../../../src/lab/chistributed/python.ts';

test('values print as Python prints them', (t) => {
  const rows: readonly (readonly [JsonValue, string])[] = [
    ["it's raw", "it's raw"],
    [null, 'None'],
    [undefined, 'None'],
    [true, 'True'],
    [false, 'False'],
    [5, '5'],
    [-0.5, '-0.5'],
    [1e-5, '1e-05'],
    [0.0001, '0.0001'],
    [2.5e-300, '2.5e-300'],
    [[], '[]'],
    [['a', 1, null, [true]], "['a', 1, None, [True]]"],
    [{}, '{}'],
    [{ a: 'x', b: { c: false } }, "{'a': 'x', 'b': {'c': False}}"],
  ];
  for (const [value, text] of rows) t.is(pythonText(value), text);
});

test('string literals choose their quotes and escapes as Python does', (t) => {
  const rows: readonly (readonly [string, string])[] = [
    ['plain', "'plain'"],
    ["it's", '"it\'s"'],
    ['say "x"', '\'say "x"\''],
    [`it's "x"`, `'it\\'s "x"'`],
    ['\\ \n \r \t', "'\\\\ \\n \\r \\t'"],
    ['\u0000\u007f\u00a0', "'\\x00\\x7f\\xa0'"],
    ['\u200b\u2028\ue000', "'\\u200b\\u2028\\ue000'"],
    ['é 漢 😀', "'é 漢 😀'"],
    ['\u{e0001}', "'\\U000e0001'"],
  ];
  for (const [text, literal] of rows) t.is(pythonLiteral(text), literal);
});
