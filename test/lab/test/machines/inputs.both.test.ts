/**
 * Tests that `simulate()` finds the line at which a state machine depends on the clock, a timer or
 * random numbers, while it allows harmless uses such as logging and metrics. It does so with a
 * replay check, which applies the test's commands to extra instances under different clocks and
 * random numbers, and compares the results of their queries.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { simulate } from '../../../../src/lab/test/index.ts';
import { directoryOf } from '../../../support/directory.ts';
import { sized, test, times } from '../../../support/soak.ts';
import { failureOf } from '../programs.ts';

/** Writes a seat reservation state machine with extra code. Its logging must never be reported. */
function seatsWith(t, code) {
  const { create = '', apply = '', query = '', snapshot = '', restore = '' } = code;
  const source = `import { setTimeout as sleep } from 'node:timers/promises';
    import { randomUUID } from 'node:crypto';
    const files = new Set();
    const open = (name) => { if (files.size === files.add(name).size) throw new Error('exists'); };
    const log = () => {};
    export function createStateMachine() {
      let holds = {};
      ${create}
      return {
        apply({ seat, user }, index, { nowMs, random }) {
          const start = performance.now();
          setImmediate(log, new Date().toISOString(), Math.random());
          ${apply}
          holds[seat] = { user, untilMs: nowMs + 900_000, code: random() };
          log(performance.now() - start, Date.now() - nowMs);
          return true;
        },
        query(seat) { ${query}; return holds[seat]?.user; },
        snapshot() { ${snapshot}; return Buffer.from(JSON.stringify([holds])); },
        restore(bytes) { [holds] = JSON.parse(bytes); ${restore} },
      };
    }`;
  const path = join(directoryOf(t), 'seats.mjs');
  writeFileSync(path, source);
  const [first] = Object.values(code);
  const line = source.slice(0, source.indexOf(first) + first.length).split('\n').length;
  const options = { stateMachine: pathToFileURL(path), faults: 'none', size: 1, shrink: false };
  return { options, at: `at .*seats\\.mjs:${line}:\\d+` };
}

async function reserve({ cluster }, pauseMs = 0) {
  await cluster.submit({ seat: 'A1', user: 'ann' });
  await sleep(pauseMs);
  await cluster.submit({ seat: 'A1', user: 'bob' });
  await cluster.query('A1');
}

const mistakes = {
  'The clock is read': [
    { apply: 'if (holds[seat]?.untilMs > Date.now()) return false;' },
    { apply: 'user += new Date().toISOString().slice(0, 10);' },
    { apply: 'user += new Date().getFullYear();' },
    { apply: 'if (holds[seat]?.untilMs > Temporal.Now.instant().epochMilliseconds) return false;' },
    { apply: 'if (Temporal.Now.plainDateISO().dayOfWeek === 7) return false;' },
    { apply: 'if (new Date().getDay() === 0) return false;' },
    { apply: 'if (new Date().getHours() === 13) return false;' },
    { apply: "if (new Date() > new Date('2029-12-31')) return false;" },
    { apply: "if (new Date() < new Date('2000-01-01')) return false;" },
    { apply: 'if (Math.abs(Date.now() - nowMs - 5e6) < 4e6) return false;' },
    { apply: 'if (process.uptime() > 86_400) return false;' },
    { apply: 'seat += Date.now();\nuser += Date.now();' },
    { apply: 'user += Date.now();', create: 'open(Math.random());' },
    {
      apply: 'const now = Date.now(); if (now - last > 9e5) return; last = now;',
      create: 'let last;',
    },
    { create: 'const year = new Date().getFullYear();', apply: 'user += year;' },
    { restore: 'if (holds.A1?.untilMs < Date.now()) delete holds.A1;' },
    { create: 'holds.day = new Date().toDateString();' },
    { snapshot: 'return Buffer.from(JSON.stringify([holds, Date.now()]))' },
  ],
  'The timer is started': [
    { apply: 'setTimeout(() => delete holds[seat], 900_000);' },
    { apply: 'setTimeout(() => setTimeout(() => delete holds[seat], 9e5), 9e5).unref();' },
    { apply: 'sleep(900_000).then(() => delete holds[seat]);' },
    { apply: 'setImmediate(() => delete holds[seat]);' },
    { apply: 'setInterval(() => holds[seat]?.untilMs < Date.now() && delete holds[seat], 9e5);' },
    { create: 'setInterval(() => { holds = {}; }, 900_000).unref();' },
    { apply: 'setInterval(() => performance.now() > start + 9e5 && delete holds[seat], 6e4);' },
    { restore: 'setTimeout(() => { holds = {}; }, 900_000);' },
  ],
  'The random number is generated': [
    { apply: 'user += randomUUID();', create: 'open(Math.random());' },
    { apply: 'if (Math.random() < 0.02) return false;' },
    {
      apply: 'token = randomUUID();',
      create: 'let token; open(Math.random());',
      query: 'return token',
    },
    { apply: "user += process.getBuiltinModule('crypto').randomUUIDv7();" },
    { create: 'holds.salt = Math.random();' },
    { create: 'const salt = Math.random();', apply: 'user += salt;' },
    { snapshot: 'return Buffer.from(JSON.stringify([holds, randomUUID()]))' },
  ],
};

for (const [event, variants] of Object.entries(mistakes)) {
  sized(
    `a nondeterministic state machine fails with its source line and the message "${event}" @slow`,
    async (t) => {
      for (const code of variants.slice(0, times(1, variants.length))) {
        const { options, at } = seatsWith(t, code);

        const { message } = await failureOf(options, reserve);

        t.regex(message, new RegExp(`${event} ${at}`), JSON.stringify(code));
      }
    },
  );
}

test('a deadline based on Date.now() is detected even if the test waits until it has passed @slow', async (t) => {
  const apply = 'if (holds[seat]?.user !== user && holds[seat]?.untilMs > Date.now()) return 0;';
  const { options, at } = seatsWith(t, { apply });

  const { message } = await failureOf(options, (sim) => reserve(sim, 1_000_000));

  t.regex(message, new RegExp(`The clock is read ${at}`));
});

test('a state change in a promise callback is detected @slow', async (t) => {
  const { options } = seatsWith(t, { apply: 'Promise.resolve().then(() => delete holds[seat]);' });

  t.regex((await failureOf(options, reserve)).message, /a callback changes the state after/);
});

test('a query that only logs a random number is still used to detect an incomplete snapshot @slow', async (t) => {
  const query = 'log(Math.random()); return count';
  const { options } = seatsWith(t, { create: 'let count = 0;', apply: 'count += 1;', query });

  t.regex((await failureOf(options, reserve)).message, /snapshot\(\) omits part of the state/);
});

test('a spread copy of the apply() context can be cloned, both on the nodes and in the replay check @slow', async (t) => {
  const apply = 'structuredClone({ ...arguments[2] });';
  const { options } = seatsWith(t, { apply });
  await t.notThrowsAsync(simulate({ ...options, seeds: 1 }, reserve));

  // If the replay threw on both instances, it would miss this bug.
  const buggy = seatsWith(t, { apply: `${apply} user += new Date().getFullYear();` });
  t.regex((await failureOf(buggy.options, reserve)).message, /The clock is read/);
});

test('a query may return a random id that is generated once per instance @slow', async (t) => {
  const query = 'return holds[seat] && [id, holds[seat].user]';
  const { options } = seatsWith(t, { create: 'const id = randomUUID();', query });

  await t.notThrowsAsync(simulate({ ...options, seeds: 1 }, reserve));
});

const open = 'open(Math.random());';
const harmless = [
  { create: open, restore: open, apply: open, snapshot: open },
  { create: 'open(randomUUID());' },
  { create: 'let file;', query: `file ??= !${open}`, snapshot: `file ??= !${open}` },
  { apply: 'clearTimeout(setTimeout(() => delete holds[seat], 100));' },
  { create: 'setInterval(() => log(Date.now(), holds), 1_000).unref();' },
  { create: 'let ticks = 0; setInterval(() => ticks++, 1_000).unref();', query: 'return ticks' },
  // A rolling metric loops over the elapsed time, so one instance must not see years go by.
  { create: 'const born = Date.now();', apply: 'if (Date.now() - born > 1e10) throw 0;' },
  { create: 'let last = 0;', apply: 'if (start < last) throw 0; last = start;' },
  { create: 'const id = randomUUID();', query: 'return [id, holds]' },
  { query: 'return holds[seat]?.untilMs > Date.now() && Math.random()' },
];

sized(
  'using time and randomness for logs, metrics and unique names passes, also on a second run @slow',
  async (t) => {
    for (const code of harmless.slice(0, times(1, harmless.length))) {
      const options = { ...seatsWith(t, code).options, size: 3, seeds: times(1, 5) };
      for (const _ of ['first', 'again']) {
        await t.notThrowsAsync(simulate(options, reserve), JSON.stringify(code));
      }
    }
  },
);

const functions = ['apply', 'restore', 'query', 'snapshot', 'create'];

sized(
  'the failure message includes the source location at which the state machine threw @slow',
  async (t) => {
    const variants = [
      ...functions.map((name) => ({ [name]: 'null.field;' })),
      { apply: 'holds[seat] = 1; null.field;' },
    ];
    for (const code of variants.slice(0, times(2, variants.length))) {
      const { options, at } = seatsWith(t, code);

      await t.throwsAsync(simulate(options, reserve), { message: new RegExp(`Thrown ${at}`) });
    }
  },
);

sized(
  'a state machine method that returns a promise fails the seed, even if the test ignores errors @slow',
  async (t) => {
    for (const name of functions.slice(0, times(2, 4))) {
      const { options } = seatsWith(t, { [name]: "return Promise.reject(new Error('late'));" });

      const { cause } = await failureOf(options, (sim) => reserve(sim).catch(() => {}));

      t.is(cause.code, 'RAFT_MACHINE_FAILED');
      t.regex(cause.message, new RegExp(`${name}\\(\\) must be synchronous`));
    }
  },
);

/** Like `histogram.record`, this throws if a value is not positive. */
const record = 'const record = (ms) => { if (ms < 1) throw new RangeError(); };';
const recordLag = 'record(Date.now() - nowMs + 1_000);';

test("a metric that throws when the clock is far behind the log's time causes no false alarm @slow", async (t) => {
  const inSnapshot = {
    create: `${record} let nowMs = 0, note = (ms) => { nowMs = ms; };`,
    apply: 'note(nowMs);',
    snapshot: recordLag,
  };
  for (const code of [{ create: record, apply: recordLag }, inSnapshot]) {
    await t.notThrowsAsync(simulate({ ...seatsWith(t, code).options, seeds: 2 }, reserve));
  }
});

test('a bug that appears only when the clock is set back is detected, even if it throws @slow', async (t) => {
  const variants = [
    { apply: "if (user === 'bob' && Date.now() < holds.at) throw 0; holds.at ??= nowMs + 9e5;" },
    { apply: "if (new Date() < new Date('2000-01-01')) throw new RangeError();" },
    { apply: `${recordLag}\nif (new Date() < new Date('2000-01-01')) user = '';`, create: record },
  ];
  for (const code of variants) {
    const { options, at } = seatsWith(t, code);

    const { message } = await failureOf({ ...options, seeds: 1 }, (sim) => reserve(sim, 1_000_000));

    t.regex(message, new RegExp(`The clock is read ${at}`), code.apply);
  }
});

test('a query may return the time at which the state was loaded @slow', async (t) => {
  const { options } = seatsWith(t, {
    create: 'let loadedAt = Date.now();',
    restore: 'loadedAt = Date.now();',
    query: 'return [loadedAt, holds[seat]?.user]',
  });

  await t.notThrowsAsync(simulate({ ...options, seeds: 2 }, (sim) => reserve(sim, 1_000)));
});

test('a timestamp that apply() stores and query() returns is reported if the snapshot omits it @slow', async (t) => {
  const { options } = seatsWith(t, {
    create: 'let changedAt = Date.now();',
    apply: 'changedAt = Date.now();',
    query: 'return changedAt',
  });

  const { message } = await failureOf({ ...options, seeds: 1 }, (sim) => reserve(sim, 1_000));

  t.regex(message, /snapshot\(\) omits part of the state/);
});

test('the replay check does not make a metric that loops over the elapsed days cover more than five years @slow', async (t) => {
  const step = 'for (let days = 0; end < Date.now(); end += 864e5) if (++days > 5 * 365) throw 0;';
  // The module's instances share the metric, which starts at its first use.
  const create = 'let end = (log.startMs ??= Date.now());';
  const { options } = seatsWith(t, { create, apply: step });

  await t.notThrowsAsync(simulate({ ...options, seeds: 2 }, reserve));
});
