/**
 * Tests that the randomized tests in this folder cover the whole public API. Their "generated
 * programs" are sequences of random calls, whose results are checked against a reference model. The
 * programs must be able to call every public method, with each of its options and without any.
 */
import { readdirSync, readFileSync } from 'node:fs';
import test from 'ava';
import { cacheCalls } from './cache/calls.ts';
import { Dice, pathsOf, type Table } from './dice.ts';
import { machineCalls } from './machine/calls.ts';
import { openCalls, queueCalls } from './queue/calls.ts';
import { atomicSteps, storeCalls, transactionSteps } from './store/calls.ts';

const urlOf = (path: string) => new URL(`../../${path}`, import.meta.url);
const read = (path: string) => readFileSync(urlOf(path), 'utf8');
const surface = read('test/releases/surface.txt').split('\n');

/** Returns the names in the lines of surface.txt that begin with `start`. */
const namesAfter = (start: string): string[] =>
  surface.filter((line) => line.startsWith(start)).map((line) => line.slice(start.length));

const membersOf = (type: string): string[] =>
  ['balsa', 'balsa/queue', 'balsa/cache'].flatMap((entry) =>
    namesAfter(`member ${entry} ${type}.`),
  );

const handles = ['one', 'other'];
const storeContext = {
  ...{ nodes: ['n1'], restRevision: 1, leaseIds: ['1'], tokens: [1], repeatable: [] },
  recent: [{ key: 'g/a/1', value: 1, revision: 1 }],
  handles: { lock: handles, withLock: handles, lease: handles, watch: handles },
};
const queueContext = {
  ids: [['x', 'x']],
  isPaused: true,
  workers: ['one'],
  running: handles,
  cursors: [['failed', 'a']],
};
const cacheContext = { bytesMax: 4_000, valueBytesMax: 2_048 };
const tables: [Table<unknown>, unknown][] = [
  ...[storeCalls, atomicSteps, transactionSteps].map((table) => [table, storeContext]),
  ...[queueCalls, openCalls].map((table) => [table, queueContext]),
  [cacheCalls, cacheContext],
  [machineCalls, { nodes: ['n1'] }],
];

/** Each table row for a public method, with sample calls that it has generated. */
const rows = tables.flatMap(([table, context]) => {
  const dice = Array.from({ length: 200 }, (_, seed) => new Dice(seed));
  return Object.values(table)
    .filter(({ member }) => member)
    .map((row) => ({ ...row, calls: dice.flatMap((one) => row.draw(one, context) ?? []) }));
});

/** The agents call these themselves, in every program or as a part of another call. */
const implied = [
  ...['BalsaAtomic.commit', 'Job.finish', 'Job.snooze', 'PermanentError'],
  ...['Worker.on', 'Worker.once', 'Worker.off'],
];
/** Read-only fields and `info`, which need no generated calls. */
const fields =
  /^(?:(?:Queue|Cache)\.name|Job\.(?!finish|progress|snooze)\w+|(?:Lock|Lease)\.(?:name|token|signal|id|ttlMs)|\w+\.info)$/;

test('the generated programs call every public method of a store, a queue, a cache and a state machine', (t) => {
  const types = [
    'Store',
    'BalsaAtomic',
    'Transaction',
    'Lock',
    'Lease',
    'Queue',
    'Worker',
    'Job',
    'Cache',
    'MachineClient',
  ];
  const members = types.flatMap((type) => membersOf(type).map((name) => `${type}.${name}`));
  const methods = members.filter((name) => /^\w+\.\w+$/.test(name) && !fields.test(name));
  const drawn = rows.filter(({ calls }) => calls.length > 0).map(({ member }) => member);

  const all = [
    ...methods,
    ...['queue', 'cache'].flatMap((entry) => namesAfter(`export balsa/${entry} `)),
  ];

  t.true(all.length > 50);
  t.deepEqual(
    all.filter((name) => ![...drawn, ...implied].includes(name)),
    [],
  );
});

test('each method is called with each of its options, and also without options', (t) => {
  const missing = rows.flatMap(({ member, types = [], calls }) => {
    const drawn = new Set(calls.flatMap(({ options }) => pathsOf(options)));
    const hasDefaults = calls.some(({ options }) => pathsOf(options).length === 0);
    const inline = namesAfter(`member balsa ${member}(`).map((name) =>
      name.replace(/^\d\)\.?/, ''),
    );
    const options = [
      ...types.flatMap(membersOf),
      ...(member?.match(/ttl|increment|cas|setMany/) ? inline : []),
    ];
    // `bytesMax` is required, so it is generated as an argument.
    const isOption = (name: string) => !/^$|^bytesMax$|^onError\(/.test(name);
    const lacks = options.filter((name) => isOption(name) && !drawn.has(name));
    return [...lacks, ...(hasDefaults ? [] : ['its defaults'])].map((name) => `${member}: ${name}`);
  });

  t.deepEqual(missing, []);
});

test('every public options type belongs to a method that the generated programs call', (t) => {
  const queueTypes = 'src/features/queue/types/';
  const declared = [
    'src/api/store-options.ts',
    ...readdirSync(urlOf(queueTypes)).map((file) => queueTypes + file),
    'src/features/cache/types.ts',
  ].flatMap((path) =>
    Array.from(read(path).matchAll(/^export interface (\w+Options)\b/gm), ([, name]) => name),
  );
  const used = rows.flatMap(({ types = [] }) => types);

  t.true(declared.length > 20);
  t.deepEqual(
    declared.filter((name) => !used.includes(name)),
    [],
  );
});
