/**
 * Tests that the parser for EDN, the format of Jepsen histories, follows the specification
 * (https://github.com/edn-format/edn).
 */
import test from 'ava';
import { parseEdn } from '../../../src/lab/check/formats/edn.ts';
import { canonicalJson } from '../../../src/lab/check/json.ts';

function identityOf(text: string): string {
  const { value, rest } = parseEdn(text);
  if (rest !== '') throw new Error(`${text} has more than one element`);
  return canonicalJson(value);
}

const id = 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6';

/** The texts in one row are equal, and differ from those in all other rows. */
const classes: readonly (readonly string[])[] = [
  ...['nil', 'true', '"nil"', '"true"', ':true', '":a"', '"a"', 'a', '/', 'a/b', ':a/b'].map(alone),
  [':a', '#_ 1 :a', '#_#_ 1 2 :a', '#_ #my/tag [1] :a', '; b\n, :a ; c'],
  ['\\a', '\\u0061'],
  ['\\newline', '\\u000a'],
  ['"\\n"', '"\n"', '"\\u000A"'],
  ...['\\n', '\\,', '\\;', '\\"', '\\\\', '\\(', '\\é', '-', '+a', '.b', "a#:'"].map(alone),
  ['0', '-0', '+0', '0N'],
  ['1', '+1', '1N', '2/2', '0x1'],
  ['1.0', '1e0', '10E-1', '+1.00'],
  ['1M', '1.0M', '1.00M', '0.1e1M'],
  ['0M', '-0.00M'],
  ['0.5', '5e-1'],
  ['1/2', '2/4'],
  ['1e100', '1.0E+100', '10e099'],
  ['9007199254740993', '9007199254740993N'],
  ...['9007199254740992', '9007199254740992.0', '10M', '-1M', '0.5M', '##Inf', '##-Inf'].map(alone),
  ['0.10000000000000000001M'],
  ['0.1M'],
  ['[1 2]', '(1 2)', '[1,2]', '[1 #_ 3 2]', '[#_#_ 3 4 1 2 #_5]', '[1 2;]\n]'],
  ['[\\a \\b]', '[\\a\\b]'],
  ['#{1 2}', '#{2, 1}'],
  ['{:a 1 :b 2}', '{:b 2, :a 1}', '#:x{:_/a 1 :_/b 2}'],
  ['{:x/a 1 :y/b 2 x/c :d "e" 4}', '#:x{:a 1 :y/b 2 c :d "e" 4}', '#:x {:a 1 :y/b 2 c :d "e" 4}'],
  ...['{:a 1}', '{"a" 1}', '{":a" 1}', '{a 1}', '{:1 1}', '{1 1}', '{1.0 1}'].map(alone),
  ...['{:null 1}', '{nil 1}', '{:true 1}', '{true 1}', '{:__proto__ 1}', '{}', '#{}'].map(alone),
  ...['#a/A{:a 1}', '#a/B{:a 1}', '#a/A #a/B{:a 1}', '#a/A #{1 2}', '{:#a/A 1}'].map(alone),
  ...['#set ["1" "2"]', '#symbol "a"'].map(alone),
  ['#a/A 1', '#a/A #_ 2 1'],
  [`#uuid "${id}"`, `#uuid "${id.toUpperCase()}"`],
  ['#inst "1985-04-12T23:20:50.52Z"', '#inst "1985-04-13T01:20:50.520+02:00"'],
  ['#inst "1985-04-12T23:20:50.520000001Z"'],
  ['#inst "1985-04-12T23:20:50Z"', '#inst "1985-04-12T23:20:50.000-00:00"'],
];

function alone(text: string): string[] {
  return [text];
}

test('two EDN elements parse to equal values if and only if the specification defines them as equal', (t) => {
  const seen = new Map<string, string>();
  for (const [first = '', ...others] of classes) {
    const identity = identityOf(first);
    t.is(seen.get(identity), undefined, `${first} differs from all earlier rows`);
    seen.set(identity, first);
    for (const other of others) t.is(identityOf(other), identity, `${other} equals ${first}`);
  }
});

test('invalid EDN throws a SyntaxError', (t) => {
  const texts = [
    ...['', '#_', '#_ 1', '[#_]', '[1 #_#_ 2]', '#_ 1x 2', '#a/A', '[#a/A]', '#1 2', '#', '#"a"'],
    ...['007', '1x', '1.2.3', '1e', '.5', '-1a', '1.5N', '1/0', '1e999', '##Nan'],
    ...[':', '::a', ':/', ':/a', ':a/', 'a/', '/a', '@a', "'a", '^:a', '~a'],
    ...['"\\q"', '"\\u12"', '"a', '\\', '\\ ', '\\ab', '\\u12'],
    ...['#{1 1}', '#{(1) [1]}', '{:a 1 :a 2}', '#:x{:a 1 :x/a 2}', '{:a}', '#:x [1]', '#::{:a 1}'],
    ...['[1)', '(1', '}', '#inst 1', '#inst "1985-02-30T00:00:00Z"', '#uuid "1"'],
  ];

  for (const text of texts) t.throws(() => parseEdn(text), { name: 'SyntaxError' }, text);
});

test("Clojure's printed form of exceptions and Java objects is parsed without an error", (t) => {
  const trace = '[[java.lang.Thread run "Thread.java" 748] [a.b$c_QMARK___12 <init> nil -1]]';
  const object = '#object[a.B$$Lambda$1/0x0000000840 0x1f "}"]';

  t.notThrows(() => identityOf(`#error {:via [{:data ${object}}] :trace ${trace} :404 :a/b/c}`));
});
