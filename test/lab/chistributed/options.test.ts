/**
 * Tests the parsing of command options in `balsa chi`, which reimplements the teaching tool
 * chistributed. The parser must behave like the original's Python option parser.
 */
import test from 'ava';
import { commands } from '../../../src/lab/chistributed/commands/commands.ts';
import {
  type OptionSpec,
  type ParsedOptions,
  parseOptions,
  usageLines,
} from '../../../src/lab/chistributed/commands/options.ts';
import { splitWords } from '../../../src/lab/chistributed/line.ts';

function optionsOf(command: string): readonly OptionSpec[] {
  return commands.get(command)?.options ?? [];
}

const [get, set, start, wait] = ['get', 'set', 'start', 'wait'].map(optionsOf) as [
  readonly OptionSpec[],
  readonly OptionSpec[],
  readonly OptionSpec[],
  readonly OptionSpec[],
];

/** Each case has the input, the parsed value, and the leftover words. */
const written: readonly (readonly [string, string, string[]])[] = [
  ['-v "x y"', 'x y', []],
  ["-v 'x y'", 'x y', []],
  ["-v it's", "it's", []],
  [`-v "it's"`, "it's", []],
  ['-v "x # y"', 'x # y', []],
  ['-v ""', '', []],
  ['-v {"x":1}', '{"x":1}', []],
  ['-v "c d"e', 'c d', ['e']],
  ['-v ab"c d"e', 'ab"c', ['d"e']],
  ['--value="5 6"', '"5', ['6"']],
  ['-v a\\ b', 'a\\', ['b']],
  ['-v=5', '=5', []],
  ['-v -5', '-5', []],
  ['-v --wait', '--wait', []],
];

for (const [text, value, words] of written) {
  test(`${text} is parsed as the value ${JSON.stringify(value)}`, (t) => {
    const options = parseOptions(set, text);

    t.is(options.texts.get('value'), value);
    t.deepEqual(options.words, words);
    t.is(options.refused, undefined);
    t.false(options.flags.has('wait'));
  });
}

function shown(options: ParsedOptions): string {
  const parts = [...options.texts, ...options.numbers].map(([name, value]) => `${name}=${value}`);
  return [...parts, ...options.flags, ...options.words.map((word) => `'${word}'`)].join(' ');
}

test('an option can be written as -nX, -n X, --long X or --long=X, and a long name can be abbreviated', (t) => {
  for (const text of ['-nX', '-n X', '--node_id X', '--node_id=X', '--node X', '--n=X']) {
    t.is(shown(parseOptions(get, text)), 'node_id=X', text);
  }
});

test('positional arguments go anywhere, -- ends the options, and the last value wins', (t) => {
  t.is(shown(parseOptions(get, 'a -n x b --wait c -n y')), "node_id=y wait 'a' 'b' 'c'");
  t.is(shown(parseOptions(start, '-n x -- --role leader')), "node_id=x '--role' 'leader'");
  t.is(shown(parseOptions(get, '- "-n" --wait')), "wait '-' '-n'");
  t.is(shown(parseOptions(optionsOf('recover_node'), '-dn x')), 'node_id=x deliver');
  t.is(shown(parseOptions(get, '')), '');
});

/** Command, arguments, the line that is printed. */
const refusals: readonly (readonly [string, string, string])[] = [
  ['get', '--x', 'no such option: --x'],
  ['get', '-x', 'no such option: -x'],
  ['get', '-xk 5', 'no such option: -x'],
  ['set', '-v', '-v option requires 1 argument'],
  ['set', '-n a --val', '--value option requires 1 argument'],
  ['wait', '-t abc', "option -t: invalid floating-point value: 'abc'"],
  ['wait', '--ti=1s', "option --time: invalid floating-point value: '1s'"],
  ['wait', '-t "5"', 'option -t: invalid floating-point value: \'"5"\''],
  ['get', '--wait=3', '--wait option does not take a value'],
  ['create_partition', '--part a', 'ambiguous option: --part (--partition, --partition2?)'],
  ['get', '--', ''],
];

for (const [command, text, refused] of refusals) {
  test(`${command} ${text} prints '${refused}'`, (t) => {
    t.is(parseOptions(optionsOf(command), text).refused ?? '', refused);
  });
}

test('a complete option name is accepted even if it is a prefix of another option', (t) => {
  const options = parseOptions(optionsOf('create_partition'), '--partition a --partition2=b');

  t.is(shown(options), 'partition=a partition2=b');
});

test('numbers are parsed like Python floats', (t) => {
  const times: readonly (readonly [string, number])[] = [
    ['2', 2],
    ['.5', 0.5],
    ['5.', 5],
    ['1e-2', 0.01],
    ['1_000', 1000],
    ['-1', -1],
    ['inf', Number.POSITIVE_INFINITY],
    ['nan', Number.NaN],
  ];
  for (const [text, number] of times) {
    t.is(parseOptions(wait, `-t ${text}`).numbers.get('time'), number, text);
  }
  for (const text of ['0x10', '1__0', '1e', '.', '', '1 0']) {
    t.truthy(parseOptions(wait, `-t ${text === '' ? '""' : text.replace(' ', ',')}`).refused, text);
  }
});

test('words are split at white space, quotes are kept, and an unclosed quote is rejected', (t) => {
  t.is(parseOptions(set, '--value="').texts.get('value'), '"');
  t.deepEqual(splitWords(' a\t"b c" \'d "e\'f  '), ['a', '"b c"', "'d \"e'", 'f']);
  t.throws(() => splitWords('-v "open'), { message: 'No closing quotation' });
});

test('-h and --help are counted, and parsing continues after them', (t) => {
  t.is(parseOptions(get, '-h --help').helpCount, 2);
  const options = parseOptions(get, '-h --nope');
  t.is(options.helpCount, 1);
  t.is(options.refused, 'no such option: --nope');
});

/** As printed by the tool; trailing spaces shown as dots. */
const usages: Readonly<Record<string, readonly string[]>> = {
  start: ['  -n NODE_ID, --node_id=NODE_ID', '  --no-wait.............'],
  get: ['  -n NODE_ID, --node_id=NODE_ID', '  -k KEY, --key=KEY.....', '  --wait................'],
  set: [
    '  -n NODE_ID, --node_id=NODE_ID',
    '  -k KEY, --key=KEY.....',
    '  -v VALUE, --value=VALUE',
    '  --wait................',
  ],
  wait: ['  -t TIME, --time=TIME..'],
  fail_node: ['  -n NODE_ID, --node_id=NODE_ID'],
  recover_node: ['  -n NODE_ID, --node_id=NODE_ID', '  -d, --deliver.........'],
  create_partition: [
    '  -n NAME, --name=NAME..',
    '  -p PARTITION, --partition=PARTITION',
    '  -2 PARTITION2, --partition2=PARTITION2',
  ],
  remove_partition: ['  -n NAME, --name=NAME..', '  -d, --deliver.........'],
  show_queue: ['  -v, --verbose..'],
  show_partitions: ['  -f, --include-failed-nodes'],
  crash: ['  -n NODE_ID, --node_id=NODE_ID'],
  logs: ['  -n NODE_ID, --node_id=NODE_ID'],
  restart: ['  -n NODE_ID, --node_id=NODE_ID'],
  pause: ['  -n NODE_ID, --node_id=NODE_ID'],
  resume: ['  -n NODE_ID, --node_id=NODE_ID'],
  delay: ['  -n NODE_ID, --node_id=NODE_ID', '  -t TIME, --time=TIME..'],
  drop: ['  -n NODE_ID, --node_id=NODE_ID', '  -r RATE, --rate=RATE..'],
  leader: ['  --wait......'],
  status: [],
  seed: ['  -s SEED, --seed=SEED..'],
};

for (const [name, { options: specs }] of commands) {
  if (specs === undefined) continue;
  test(`the usage text of ${name} lists its options in the original tool's layout`, (t) => {
    const rows = usages[name] ?? ['no usage text'];
    // The column is as wide as the longest option asks for: 24, but less where all are short.
    const narrow: Record<string, number> = { show_queue: 17, leader: 14, status: 14 };
    const help = '  -h, --help'.padEnd(narrow[name] ?? 24);

    t.deepEqual(usageLines(name, specs), [
      `Usage: ${name} [options] arg`,
      '',
      'Options:',
      `${help}show this help message and exit`,
      ...rows.map((row) => row.replace(/\.+$/, (dots) => ' '.repeat(dots.length))),
    ]);
  });
}
