/**
 * Tests the "Did you mean …?" suggestions for misspelled option and node names, and that error
 * messages mask passwords.
 */
import test from 'ava';
import * as fc from 'fast-check';
import {
  checkOptions,
  flag,
  group,
  invalidValue,
  unknownNode,
} from '../../src/base/options/options.ts';
import { similarNames } from '../../src/base/options/similar-names.ts';

const options = [
  ...['id', 'tx', 'ttlMs', 'attemptsMax', 'dataDir', 'nodes', 'requestTimeoutMs', 'delayMs'],
  ...['storeBytesMax', 'valueBytesMax', 'keysMax', 'electionTimeout', 'consistency', 'size'],
  ...['leader', 'majority with the leader', 'get', '--write', '--no-baseline', 'seeds', 'stepsMax'],
];

const cases = {
  maxAttempts: ['attemptsMax'],
  max_attempts: ['attemptsMax'],
  maxattempts: ['attemptsMax'],
  maxAtempts: ['attemptsMax'],
  attempts: ['attemptsMax'],
  datadir: ['dataDir'],
  DATA_DIR: ['dataDir'],
  ttl: ['ttlMs'],
  TTL: ['ttlMs'],
  ttlSeconds: ['ttlMs'],
  delayInMs: ['delayMs'],
  electionTimeoutMs: ['electionTimeout'],
  maxBytes: ['storeBytesMax', 'valueBytesMax'],
  timeout: ['requestTimeoutMs', 'electionTimeout'],
  timeoutMs: ['requestTimeoutMs'],
  node: ['nodes'],
  ndoes: ['nodes'],
  consistensi: ['consistency'],
  gte: ['get'],
  'the leader': ['leader'],
  maxSeeds: ['seeds'],
  jobId: ['id'],
  dataDirectory: ['dataDir'],
  '--no-basline': ['--no-baseline'],
  // These are spelled like a valid name, but mean something else.
  ...{ learner: [], '--no-write': [], '--baseline': [], minAttempts: [] },
  // Nothing is close to these.
  ...{ '': [], ms: [], to: [], ids2: [], colour: [], noSuchOption: [], '--': [], 名前: [] },
};

for (const [given, expected] of Object.entries(cases)) {
  test(`the names closest to '${given}' are [${expected}]`, (t) => {
    t.deepEqual(similarNames(given, options), expected);
  });
}

test('an option name is suggested regardless of case, word order, separator and unit suffix', async (t) => {
  const misspelt = fc
    .constantFrom(...options.filter((name) => /^\w+$/.test(name)))
    .chain((name) => {
      const words = name.split(/(?=[A-Z])/).filter((word) => word !== 'Ms');
      return fc.record({
        name: fc.constant(name),
        words: fc.shuffledSubarray(words, { minLength: words.length }),
        unit: fc.constantFrom([], ['ms'], ['seconds']),
        separator: fc.constantFrom('-', '_', ' '),
        change: fc.constantFrom('toLowerCase', 'toUpperCase'),
      });
    });

  await fc.assert(
    fc.property(misspelt, ({ name, words, unit, separator, change }) => {
      const given = `-${[...words, ...unit].join(separator)[change]()}`;
      t.deepEqual(similarNames(given, options), [name], given);
    }),
    { seed: 1 },
  );
});

test('the error for an unknown option suggests a similar name, or lists all options if none is similar', (t) => {
  const table = { attemptsMax: flag(false), restart: group({ delayMs: flag(false) }, {}) };
  const errorOf = (given) => t.throws(() => checkOptions(table, given));

  t.like(errorOf({ maxAttempts: 3 }), {
    code: 'RAFT_INVALID_OPTION',
    message: "Unknown option 'maxAttempts'. Did you mean 'attemptsMax'?",
  });
  t.like(errorOf({ restart: { delay: 3 } }), {
    message: "Unknown option 'delay' in 'restart'. Did you mean 'delayMs'?",
    details: { option: 'restart.delay' },
  });
  t.is(
    errorOf({ colour: 3 }).message,
    "Unknown option 'colour'. Expected one of attemptsMax, restart.",
  );
});

test('a misspelled node id gets a suggestion, but an id that differs only in its number does not', (t) => {
  const messageOf = (id) => unknownNode(id, ['n1', 'node2', 'leader']).message;

  t.is(messageOf('N1'), "Unknown node 'N1'. Did you mean 'n1'?");
  t.is(messageOf('laeder'), "Unknown node 'laeder'. Did you mean 'leader'?");
  t.is(messageOf('node3'), "Unknown node 'node3'. Expected one of n1, node2, leader.");
});

test('the error for an invalid value masks a password inside that value', (t) => {
  for (const value of [
    'etcd://ann:S3cret@host',
    'etcd://host?password=S3cret&user=ann',
    '{"password": "S3cret"}',
    { password: 'S3cret' },
    'etcd://ann:base/S3cret@host',
    `etcd://ann:${'S3cret'.repeat(30)}@host`,
    '{"password": "a&S3cret"}',
    { password: 'a&S3cret' },
    { password: "it's S3cret" },
  ]) {
    const { message } = invalidValue('target', value, 'a directory');

    t.regex(message, /\*\*\*/);
    t.notRegex(message, /S3cret/);
  }
  t.regex(invalidValue('key', 'password:7', 'bytes').message, /'password:7'/);
  t.regex(invalidValue('module', 'file:///C:/@app/a.js', 'a URL').message, /C:\/@app/);
});
