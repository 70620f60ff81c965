/**
 * Tests that parsers of user input stay fast on very long or deeply nested text. Each input would
 * take minutes or hours to parse in quadratic time.
 *
 * `parseEdn()` reads EDN, the format of Jepsen's histories. `parseTagged()` reads JSON in which a
 * `$balsa` field marks values such as Sets and Dates.
 */
import test from 'ava';
import { Command } from 'commander';
import { isAddress } from '../../src/base/options/address.ts';
import { reportUsageErrors } from '../../src/cli/usage-error.ts';
import { parseEdn } from '../../src/lab/check/formats/edn.ts';
import { parseLogLine } from '../../src/lab/check/formats/jepsen-log.ts';
import { parseJson } from '../../src/lab/check/json.ts';
import { Expectation } from '../../src/lab/chistributed/expectation.ts';
import { pythonFloat } from '../../src/lab/chistributed/python.ts';
import { isWrite } from '../../src/lab/live/console.ts';
import { parseTagged } from '../../src/lab/values/tagged-values.ts';

const spaces = ' '.repeat(2_000_000);

/** What the CLI prints for an error message of Commander. */
function usageErrorOf(message: string): string {
  const command = new Command('balsa');
  reportUsageErrors(command, { colours: { red: (text) => text } });
  let printed = '';
  command.configureOutput().outputError(message, (text) => {
    printed += text;
  });
  return printed;
}

const cases: Record<string, () => boolean> = {
  'a console command': () => isWrite(`set a${spaces}b`),
  'a directory name': () => !isAddress(`${spaces}a`),
  'a Jepsen log line': () => parseLogLine(`jepsen.util${spaces}a`, 1) === undefined,
  'a number in a script': () => pythonFloat(`${'0'.repeat(2_000_000)}_`) === undefined,
  'a CLI usage error': () =>
    usageErrorOf(`\n(Did you mean ${'a'.repeat(40)}`.repeat(40_000)).endsWith(
      'a. See "balsa --help".\n',
    ),
  'an .expected file with many empty alternatives': () => {
    const expectation = new Expectation(`${'%% either\n%% or\n%% end\n'.repeat(60)}a`);
    return expectation.firstMismatch('a') === undefined;
  },
};

for (const [name, isRead] of Object.entries(cases)) {
  test.serial(`${name} is parsed quickly, even if it is extremely long`, (t) => {
    t.true(isRead());
  });
}

test.serial(
  'parseJson() reads many large integers as BigInts, and leaves strings that resemble them unchanged',
  (t) => {
    const strings = [':'.repeat(200_000), '0:1', '1:12345678901234567890'];
    const numbers = Array(5_000).fill(12_345_678_901_234_567_890n);

    const read = parseJson(`[${JSON.stringify(strings)},"\\u0032:7",[${numbers}]]`);

    t.deepEqual(read, [strings, '2:7', numbers]);
  },
);

test.serial(
  'parseEdn() rejects sets and map keys that are nested 100 levels deep, but accepts 10 levels',
  (t) => {
    for (const [open, close] of [
      ['#{', '}'],
      ['{', ' 1}'],
    ]) {
      const nested = (levels: number): string => `${open.repeat(levels)}"a"${close.repeat(levels)}`;

      t.notThrows(() => parseEdn(nested(10)));
      t.throws(() => parseEdn(nested(100)), { name: 'SyntaxError', message: /nested too deeply/ });
    }
  },
);

test.serial(
  'parseTagged() serializes the innermost value of 100 nested Sets only once, not once per level',
  (t) => {
    let json: unknown = { $balsa: 'Date', value: '1970-01-01T00:00:00.000Z' };
    for (let level = 0; level < 100; level += 1) json = { $balsa: 'Set', value: [json] };
    const { toJSON } = Date.prototype;
    let prints = 0;
    t.teardown(() => Object.assign(Date.prototype, { toJSON }));
    Date.prototype.toJSON = function () {
      prints += 1;
      return toJSON.call(this);
    };

    t.true(parseTagged(json) instanceof Set);
    t.is(prints, 1);
  },
);
