/** Tests that the fast validation of `set()` options agrees with the general, table-driven one. */
import test from 'ava';
import { methodOptions } from '../../../src/api/method-options.ts';
import { checkOption, group, type Option } from '../../../src/base/options/options.ts';

const { set } = methodOptions({ requestTimeoutMs: 5_000, hasSessions: true });
const names = [...Object.keys(set.table as object), 'misspelt'];
const values = [
  ...[undefined, null, true, false, '', 'a1', 'A1', { session: 's', serial: 1 }],
  ...[-1, 0, 1, 1.5, 86_400_000, 86_400_001, 2 ** 53, Number.NaN, new AbortController().signal],
];

function verdictOf(option: Option<unknown>, given: object): string {
  try {
    return JSON.stringify(Object.entries(checkOption(option, '', given) as object));
  } catch (error) {
    return String(error);
  }
}

test('both validators accept or reject every pair of set() options in the same way, and also inherited options @slow', (t) => {
  const general = group(set.table as object);
  const singles = names.flatMap((name) => values.map((value) => ({ [name]: value })));
  const accepted = singles.filter((one) => verdictOf(general, one).startsWith('['));
  const pairs = accepted.flatMap((one) => singles.map((other) => ({ ...one, ...other })));
  const inherited = singles.map((one) => Object.create(one));

  const differing = [...pairs, ...inherited].filter((given) => {
    return verdictOf(set, given) !== verdictOf(general, given);
  });

  t.true(accepted.length > names.length);
  t.deepEqual(differing, []);
});
