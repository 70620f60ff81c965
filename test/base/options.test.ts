/**
 * Tests the validation of options: defaults, error messages, and telling a network address from a
 * directory path.
 */
import { mkdirSync } from 'node:fs';
import test from 'ava';
import { RaftError } from '../../src/base/errors.ts';
import { isAddress } from '../../src/base/options/address.ts';
import {
  checkOption,
  checkOptions,
  decimal,
  describe,
  flag,
  group,
  integer,
  invalidValue,
  type OptionTable,
  oneOf,
  optional,
  text,
} from '../../src/base/options/options.ts';
import { directoryOf } from '../support/directory.ts';

interface Boat {
  readonly crew: number;
  readonly seats: number;
  readonly name: string | undefined;
  readonly sail: { readonly isSet: boolean; readonly colour: 'red' | 'white' };
}

const boat: OptionTable<Boat> = {
  crew: integer({ min: 1, max: 1_000, default: 2 }),
  seats: ({ crew }) => integer({ min: crew, default: 2 * crew, why: 'one for each' }),
  name: optional(text('a name')),
  sail: group<Boat['sail']>(
    { isSet: flag(true), colour: { ...oneOf(['red', 'white'] as const), default: 'white' } },
    {},
  ),
};

function refusalOf(act: () => unknown): RaftError {
  try {
    act();
  } catch (error) {
    if (error instanceof RaftError && error.code === 'RAFT_INVALID_OPTION') return error;
    throw error;
  }
  throw new Error('nothing was refused');
}

test("null selects an option's default, but is rejected for an optional option that has no default", (t) => {
  t.deepEqual(checkOptions(boat, { crew: null, seats: null, sail: null }), checkOptions(boat, {}));
  t.regex(refusalOf(() => checkOptions(boat, { name: null })).message, /^name is null/);
});

test('an omitted option gets its default, which can depend on the options declared before it', (t) => {
  const sail = { isSet: true, colour: 'white' } as const;

  t.deepEqual(checkOptions(boat, {}), { crew: 2, seats: 4, name: undefined, sail });
  t.deepEqual(checkOptions(boat, { crew: 5, sail: { colour: 'red' } }), {
    crew: 5,
    seats: 10,
    name: undefined,
    sail: { isSet: true, colour: 'red' },
  });
});

const refused: readonly (readonly [given: unknown, message: string, option?: string])[] = [
  [{ crew: 0 }, 'crew is 0; expected an integer from 1 to 1,000'],
  [{ crew: 1.5 }, 'crew is 1.5; expected an integer from 1 to 1,000'],
  [{ crew: '2' }, "crew is '2'; expected an integer from 1 to 1,000"],
  [{ crew: 3, seats: 2 }, 'seats is 2; expected an integer from 3: one for each'],
  [{ name: '' }, "name is ''; expected a name"],
  [{ sail: { isSet: 1 } }, 'sail.isSet is 1; expected true or false'],
  [{ sail: { colour: 'blue' } }, "sail.colour is 'blue'; expected one of red, white"],
  [
    { sail: { color: 'red' } },
    "Unknown option 'color' in 'sail'. Did you mean 'colour'?",
    'sail.color',
  ],
  [{ sail: [] }, 'sail is []; expected an options object'],
  [{ cru: 2 }, "Unknown option 'cru'. Expected one of crew, seats, name, sail.", 'cru'],
  [null, 'options is null; expected an options object'],
  ['fast', "options is 'fast'; expected an options object"],
];

for (const [given, message, option = message.split(' ', 1)[0]] of refused) {
  test(`an option error gives the full name, the actual value and the expected one: ${message}`, (t) => {
    const error = refusalOf(() => checkOptions(boat, given));

    t.is(error.message, message);
    t.deepEqual(error.details, { outcome: 'rejected', option });
  });
}

test('omitting an option that has no default is an error', (t) => {
  const error = refusalOf(() => checkOption(decimal({ min: 0, max: 1 }), 'rate', undefined));

  t.is(error.message, 'rate is undefined; expected a number from 0 to 1');
});

test('an option that must be a positive number rejects zero, negative numbers, NaN and BigInts', (t) => {
  const duration = decimal({ min: Number.MIN_VALUE });

  t.is(checkOption(duration, 'ms', 0.5), 0.5);
  for (const ms of [0, -0, -1, Number.NaN, 5n]) {
    t.regex(refusalOf(() => checkOption(duration, 'ms', ms)).message, /expected a number above 0$/);
  }
});

test('an option that throws when read is rejected, with the thrown value as the cause', (t) => {
  const boom = new Error('boom');
  const given = {
    get crew(): number {
      throw boom;
    },
  };

  const error = refusalOf(() => checkOptions(boat, given));

  t.is(error.cause, boom);
  t.regex(error.message, /^Reading the options threw Error: boom\.$/);
});

const { proxy: revoked, revoke } = Proxy.revocable({}, {});
revoke();

const strange: readonly unknown[] = [
  Object.create(null),
  Symbol('x'),
  revoked,
  new Proxy({}, { get: () => revoked, getPrototypeOf: () => revoked }),
  Object.defineProperty({}, Symbol.toStringTag, {
    get() {
      throw new Error('boom');
    },
  }),
  {
    toString: null,
    toJSON() {
      throw new Error('boom');
    },
  },
  new Error('a\nb'),
  'x'.repeat(10_000),
  Array.from({ length: 10_000 }, () => 'x'.repeat(100)),
  () => 1,
  -0,
  5n,
];

test('any value can be described in one short line and rejected', (t) => {
  for (const value of strange) {
    const found = describe(value);

    t.regex(found, /^.{1,201}$/);
    t.true(invalidValue('x', value, 'y') instanceof RaftError);
    t.is(refusalOf(() => checkOptions(boat, { crew: value })).details.option, 'crew');
    if (typeof value !== 'object') refusalOf(() => checkOptions(boat, value));
  }
});

test('isAddress() tells a network address, even a malformed one, from a directory path', (t) => {
  const hosts = ['127.0.0.1', 'localhost', '[::1]', '::1', 'h:2379', 'ann@h:2379', ' 10.0.0.1/'];
  const urls = ['etcd://h', 'ETCD:/h', 'etcd//h', 'http://h', '', 'undefined'];
  const paths = ['data', './127.0.0.1', '/a/h:2379', 'C:\\data', 'c:data', '1.2.3', 'localhost2'];

  t.deepEqual([...hosts, ...urls, ...paths].filter(isAddress), [...hosts, ...urls]);
});

test.serial(
  'a name like h:2379 is treated as a path if that directory exists, because release 0.3.0 may have created it',
  (t) => {
    const before = process.cwd();
    process.chdir(directoryOf(t));
    t.teardown(() => process.chdir(before));
    for (const name of ['h:2379', '127.0.0.1']) mkdirSync(name);

    t.deepEqual(['h:2379', '127.0.0.1'].map(isAddress), [false, true]);
  },
);
