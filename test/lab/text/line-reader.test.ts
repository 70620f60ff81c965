import test from 'ava';
import { parseDocument } from '../../../src/lab/text/json-document.js';
import { decodeText, LineReader } from '../../../src/lab/text/line-reader.js';
import { savings } from './saved.js';

const text = 'größe\t5 €\n\n“two words”\n';

for (const [name, save] of Object.entries(savings)) {
  test(`a text with ${name} is read alike, however it is cut into chunks`, (t) => {
    const bytes = save(text);

    for (let size = 1; size <= bytes.length; size += 1) {
      const lines: string[] = [];
      const reader = new LineReader((line) => lines.push(line));
      for (let at = 0; at < bytes.length; at += size) reader.add(bytes.subarray(at, at + size));
      reader.end();
      t.is(lines.join('\n'), text);
    }
    t.deepEqual(bytes, save(text));
  });
}

test('files that were joined lose all their byte order marks', (t) => {
  t.is(decodeText(Buffer.from('\ufeffa\n\ufeffb')), 'a\nb');
});

const unreadable: readonly (readonly [what: string, bytes: Buffer, message: RegExp])[] = [
  [
    'two encodings',
    Buffer.from('\xc3\xa9\na\n\xe9', 'latin1'),
    /^Line 3 is not encoded as UTF-8, but line 1/,
  ],
  [
    'UTF-16 added to UTF-8',
    Buffer.from('a\nb\0\n\0'),
    /^Line 2 is not valid UTF-8, UTF-16 or Windows-1252/,
  ],
  [
    'UTF-32',
    Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]),
    /^Line 1 is not valid UTF-8, UTF-16 or Windows-1252/,
  ],
  [
    'half a code unit',
    Buffer.from([0xff, 0xfe, 0x61]),
    /^Line 1 ends in the middle of a UTF-16 character/,
  ],
  [
    'half a character',
    Buffer.from('\ufeff\n\ud83d', 'utf16le'),
    /^Line 2 .* an unpaired surrogate/,
  ],
];

for (const [what, bytes, message] of unreadable) {
  test(`${what} is rejected with its line number`, (t) => {
    t.throws(() => decodeText(bytes), { message });
  });
}

for (const [json, message] of [
  ['{\n"password": “secret”}', /^Line 2 is not valid JSON: it has a curly quote \(“\)/],
  ['{\n"password": "secret",\n}', /^Line 2 .* a trailing comma\.$/],
  ['{\n\n// secret\n}', /^Line 3 .* comments are not allowed\.$/],
  ['{\n"ca": "C:\\secret"}', /^Line 2 .* unescaped backslash\.$/],
  ["{'password': 'secret'}", /^Line 1 .* must be in double quotes\.$/],
  ['{"a": "secret"\n"b": 2}', /^Line 2 .* a comma or a bracket/],
] as const) {
  test(`the JSON ${JSON.stringify(json)} is rejected with line and cause, and is not quoted`, (t) => {
    t.notRegex(t.throws(() => parseDocument(json), { message }).message, /secret/);
  });
}
