/** Tests how users' text files are decoded and split into lines, and how JSON files are parsed. */
import test from 'ava';
import { parseDocument } from '../../../src/lab/text/json-document.ts';
import { decodeText, LineReader, TextError } from '../../../src/lab/text/line-reader.ts';
import { savings } from './saved.ts';

const text = 'größe\t5 €\n\n“two words” 𝄞 \ufffd\n';

/** Reads `bytes` in chunks of `size` bytes. */
function linesIn(bytes: Buffer, size: number): string[] {
  const lines: string[] = [];
  const reader = new LineReader((line) => lines.push(line));
  for (let at = 0; at < bytes.length; at += size) reader.add(bytes.subarray(at, at + size));
  reader.end();
  return lines;
}

for (const [name, save] of Object.entries(savings)) {
  test(`a file saved with ${name} yields the same lines for every chunk size`, (t) => {
    const bytes = save(text);

    for (let size = 1; size <= bytes.length; size += 1) {
      t.is(linesIn(bytes, size).join('\n'), text);
    }
    t.deepEqual(bytes, save(text));
  });
}

test('a file that is shorter than a byte order mark is read as UTF-8', (t) => {
  for (const short of ['', 'a', '\n']) t.is(decodeText(Buffer.from(short)), short);
});

test('an empty first chunk does not hide the byte order mark', (t) => {
  const lines: string[] = [];
  const reader = new LineReader((line) => lines.push(line));
  reader.add(new Uint8Array());
  reader.add(Buffer.from('\ufeffa', 'utf16le').swap16());
  reader.end();

  t.deepEqual(lines, ['a']);
});

test('a file in Windows-1252 that starts with half of a byte order mark is rejected', (t) => {
  t.throws(() => decodeText(Buffer.from('þú', 'latin1')), { message: /not valid UTF-8/ });
});

test('invalid bytes at the end of one large chunk are reported with a line number accurate to 64 KiB', (t) => {
  // Each line has 1 KiB.
  const bytes = Buffer.from(`${`${'a'.repeat(1023)}\n`.repeat(1000)}\xe9\n`, 'latin1');

  const { line } = t.throws(() => decodeText(bytes), { instanceOf: TextError });

  t.true(line > 1001 - 64 && line <= 1001);
});

test('every byte order mark is removed from concatenated files', (t) => {
  t.is(decodeText(Buffer.from('\ufeffa\n\ufeffb')), 'a\nb');
});

const latin1 = (bytes: string): Buffer => Buffer.from(bytes, 'latin1');
const zeroByte = /contains a zero byte, .* UTF-32, or UTF-16 without a byte order mark\. Save/;

const unreadable: readonly (readonly [what: string, bytes: Buffer, line: number, cause: RegExp])[] =
  [
    ['Windows-1252', latin1('a\r\ngr\xf6\xdfe\r\n'), 2, /not valid UTF-8\. .*Windows-1252\. Save/],
    ['two encodings', latin1('\xc3\xa9\ra\r\xe9\r'), 3, /not valid UTF-8/],
    ['UTF-16 without a byte order mark', Buffer.from('a\nb', 'utf16le'), 1, zeroByte],
    ['UTF-16 added to UTF-8', Buffer.from('a\nb\0\n\0'), 2, zeroByte],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 1, zeroByte],
    ['half a UTF-8 character', latin1('a\n\xe2\x82'), 2, /ends in the middle/],
    ['half a code unit', Buffer.from([0xff, 0xfe, 0x61]), 1, /ends in the middle/],
    ['half a surrogate pair', Buffer.from('\ufeff\n\ud83d', 'utf16le'), 2, /ends in the middle/],
    ['an unpaired surrogate', Buffer.from('\ufeff\n\udc00\n', 'utf16le'), 2, /not valid UTF-16LE/],
  ];

for (const [what, bytes, line, message] of unreadable) {
  test(`a file with ${what} is rejected with the line and the cause`, (t) => {
    for (let size = 1; size <= bytes.length; size += 1) {
      const error = t.throws(() => linesIn(bytes, size), { instanceOf: TextError, message });
      // Invalid bytes are located only as precisely as the chunk that contains them.
      if (size > 1 && error.problem.startsWith('or a later line')) t.true(error.line <= line);
      else t.is(error.line, line);
    }
  });
}

for (const [json, message] of [
  ['{\n"password": “secret”}', /^Line 2 is not valid JSON: the text has a curly quote \(“\)/],
  ['{\n"password": "secret",\n}', /^Line 2 .* a trailing comma\.$/],
  ['{\n\n// secret\n}', /^Line 3 .* comments are not allowed\.$/],
  ['{\n"ca": "C:\\secret"}', /^Line 2 .* unescaped backslash\.$/],
  ["{'password': 'secret'}", /^Line 1 .* must be in double quotes\.$/],
  ['{"a": "secret"\n"b": 2}', /^Line 2 .* a comma or a bracket/],
  ['{\n# secret\n}', /^Line 2 .* comments are not allowed\.$/],
  ['{\n"a":\u00a0"secret"}', /^Line 2 .* a special space \(U\+00A0\)/],
  ['{\n"a": "secret"\n', /^Line 2 .* the text ends unexpectedly\.$/],
  ['{"a": "se\tcret"}', /^Line 1 .* a tab/],
  ['{"a":\u2009"secret"}', /^Line 1 .* a special space \(U\+2009\)/],
  ['{"a": \u20111}', /^Line 1 .* a typographic dash/],
] as const) {
  test(`the error for the JSON ${JSON.stringify(json)} gives the line and cause without quoting the content`, (t) => {
    t.notRegex(t.throws(() => parseDocument(json), { message }).message, /secret/);
  });
}
