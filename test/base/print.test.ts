/**
 * Tests the functions that print values for messages and the dashboard. They truncate their output,
 * and their work must be proportional to the length of the output, not to the size of the value.
 */
import { inspect } from 'node:util';
import test from 'ava';
import * as fc from 'fast-check';
import { packError } from '../../src/base/errors.ts';
import { describe } from '../../src/base/options/options.ts';
import { inspectText } from '../../src/base/print/inspect-text.ts';
import { jsonText } from '../../src/base/print/json-text.ts';
import { stringText } from '../../src/base/print/string-text.ts';
import { shortened } from '../../src/base/print/text-buffer.ts';
import { tableOfJobs } from '../../src/cli/commands/queue/job-text.ts';
import { jobErrorOf } from '../../src/features/queue/records.ts';
import { formatValue } from '../../src/lab/check/event.ts';
import { Console } from '../../src/lab/live/console.ts';
import { previewOf, textOf } from '../../src/lab/live/store/value-text.ts';
import { valueText } from '../../src/lab/test/calls/call.ts';

const anyValue = fc.anything({
  ...{ withBigInt: true, withBoxedValues: true, withDate: true, withMap: true, withSet: true },
  ...{ withNullPrototype: true, withSparseArray: true, withTypedArray: true, maxDepth: 4 },
  stringUnit: 'binary',
});
const anyLength = fc.oneof(fc.integer({ min: 1, max: 120 }), fc.constant(100_000));
const runs = { numRuns: 60 };

function orThrown(print: () => string | undefined): string | undefined {
  try {
    return print();
  } catch {
    return 'thrown';
  }
}

test.serial(
  'the truncating printers return a prefix of what inspect(), JSON.stringify() and String() return',
  async (t) => {
    const layout = {
      breakLength: Infinity,
      compact: true,
      maxArrayLength: 3,
      maxStringLength: 200,
    };
    const law = fc.property(anyValue, anyLength, fc.nat(3), (part, lengthMax, depth) => {
      const value = [part, Object.assign(new Error('why', { cause: part }), { stack: 'E' }), part];
      const options = { ...layout, depth };
      const json = orThrown(() => JSON.stringify(part));
      const text = orThrown(() => String(part));

      const whole = inspect(value, options);
      t.is(inspectText(value, { ...options, lengthMax }), shortened(whole, lengthMax));
      if (json !== 'thrown')
        t.is(jsonText(part, { lengthMax }), json && shortened(json, lengthMax));
      if (text !== 'thrown') t.is(stringText(part, lengthMax), shortened(text, lengthMax));
    });

    await fc.assert(law, runs);
  },
);

test.serial(
  'the dashboard prints long arrays, circular objects, Maps and Sets like inspect(), truncated',
  (t) => {
    const rows = Array.from({ length: 900 }, (_, id) => ({
      id,
      tags: ['a'],
      text: 'x'.repeat(50),
    }));
    const cycle = { rows: rows.slice(0, 2), self: {} };
    cycle.self = cycle;
    const map = new Map(rows.map((row) => [row.id, row]));

    for (const value of [rows, cycle, map, new Set(rows), Object.fromEntries(map)]) {
      const whole = inspect(value, { depth: 20, maxArrayLength: 1_000 });
      t.is(textOf(value, 10_000), shortened(whole, 10_000));
    }
  },
);

/** Counts visits to objects. A printer reads an object's tag or its `toJSON` on every visit. */
let visits = 0;
const visitsMax = 500_000;

function visit(): undefined {
  visits += 1;
  if (visits > visitsMax) throw new RangeError('the printer does not stop');
}

function counted<T extends object>(object: T): T {
  const counter = Object.create(Object.getPrototypeOf(object), {
    toJSON: { get: visit },
    [Symbol.toStringTag]: { get: visit },
    [Symbol.toPrimitive]: { get: visit },
    [Symbol.iterator]: { get: () => visit() ?? Object.getPrototypeOf(counter)[Symbol.iterator] },
  });
  return Object.setPrototypeOf(object, counter);
}

function nested(levels: number, around: (part: unknown) => object): unknown {
  let value: unknown = 1;
  for (let level = 0; level < levels; level += 1) value = counted(around(value));
  return value;
}

function wide(part: unknown): [string, unknown][] {
  return Array.from({ length: 1_000 }, (_, at) => [`k${at}`, part]);
}

function team(): unknown {
  const members = Array.from({ length: 30 }, () => counted({ knows: [] }));
  for (const member of members) member.knows = members.filter((other) => other !== member);
  return members;
}

const values: Record<string, () => unknown> = {
  'arrays that double': () => nested(200, (part) => [part, part]),
  'wide objects': () => nested(4, (part) => Object.fromEntries(wide(part))),
  'wide maps': () => nested(4, (part) => new Map(wide(part))),
  'sets that double': () => nested(200, (part) => new Set([[part], [part], [part]])),
  causes: () =>
    nested(30, (part) => Object.assign(new Error('e', { cause: [part, part] }), { stack: 'E' })),
  cycles: team,
  holes: () => Object.assign(new Array(2 ** 32 - 1), { 7: 1 }),
  'shared strings': () => Array(1_000).fill(['x'.repeat(2 ** 20), Object('y'.repeat(2 ** 16))]),
  'shared bytes': () => Array(1_000).fill(new Uint8Array(2 ** 16)),
  'a huge BigInt': () => Array(1_000).fill(1n << (2n ** 22n)),
};

const job = { id: 'a', state: 'waiting', priority: 0, attempts: 0, attemptsMax: 1 } as const;

const printers: Record<string, [lengthMax: number, print: (value) => string | Promise<string>]> = {
  'the value view': [2_001, (value) => textOf(value, 2_000)],
  'a preview': [201, previewOf],
  'the console': [2_001, (value) => new Console({ get: () => value }, null).run('n1', 'get a')],
  'a rejected option': [200, describe],
  'a call in a simulation': [81, valueText],
  'a history': [60, formatValue],
  'the error of a job': [2_000, (value) => jobErrorOf({ value }).message],
  'a thrown array': [10_100, (value) => packError([value]).message],
  'a table of jobs': [120, (data) => tableOfJobs([{ ...job, data }])[1]],
};

test.serial(
  'every printer limits its output and its work, even for huge, circular or deeply nested values @slow',
  async (t) => {
    for (const [shape, make] of Object.entries(values)) {
      const value = make();
      for (const [name, [lengthMax, print]] of Object.entries(printers)) {
        visits = 0;

        const { length } = await print(value);

        t.true(length > 0 && length <= lengthMax, `${name}, ${shape}: ${length} characters`);
        t.true(visits <= 20 * lengthMax, `${name}, ${shape}: ${visits} visits`);
      }
    }
  },
);

test.serial(
  'the preview of a huge BigInt shows only its size, while that of a smaller one shows its first digits',
  (t) => {
    t.is(previewOf({ n: -(1n << 4_000_000n) }), '{ n: BigInt { digitsMin: 10000 } }');
    t.is(previewOf(10n ** 9_000n), `1${'0'.repeat(199)}…`);
  },
);

test.serial(
  'describing a large object for an error message calls none of its getters or proxy traps',
  (t) => {
    const fail = (): never => t.fail();
    const value = Object.defineProperty(
      { proxy: new Proxy({}, { ownKeys: fail, get: fail }) },
      'a',
      {
        get: fail,
        enumerable: true,
      },
    );

    t.regex(
      describe(Object.assign(value, Object.fromEntries(wide(1)))),
      /^{ proxy: Proxy\({}\), a: \[Getter]/,
    );
  },
);
