/**
 * Tests that `simulate()` detects state machines whose behavior depends on the current date (even
 * if it changes only in a distant year), the locale, the time zone, or values computed when the
 * module loads. Deterministic versions of the same code must pass. The check loads the module on
 * separate threads, and the seed fails if that is not possible.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { simulate } from '../../../../src/lab/test/index.ts';
import { directoryOf } from '../../../support/directory.ts';
import { sized, soak, test, times } from '../../../support/soak.ts';
import { failureOf } from '../programs.ts';

/** The top-level code of a module, and the expression that `apply` stores. */
type Code = readonly [top: string, stored: string];

const imports = `import { randomBytes, randomInt, randomUUID, randomUUIDv7 } from 'node:crypto'; import { hostname } from 'node:os';`;

/**
 * The top-level code is on line 1, and the expression on line 3. The logging must never be
 * reported.
 */
function bodyOf([top, stored]: Code, query = 'rows'): string {
  return `${top}
    function createStateMachine() { let rows = []; return {
      apply(name, index, { nowMs }) { const date = new Date(nowMs), instant = date.toTemporalInstant(), utc = instant.toZonedDateTimeISO('UTC'); rows.push(JSON.stringify([${stored}]));
        void [new Date().toLocaleString(), Math.random(), process.pid]; },
      query: () => ${query},
      snapshot: () => Buffer.from(JSON.stringify(rows)),
      restore(bytes) { rows = JSON.parse(bytes); },
    }; }`;
}

const moduleOf = (code: Code, query?: string): string =>
  `${imports} ${bodyOf(code, query)} export { createStateMachine };`;

/** Writes the files, and returns the options that run the first one. */
function optionsOf(t, files: Record<string, string>) {
  const directory = directoryOf(t);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const stateMachine = pathToFileURL(join(directory, Object.keys(files)[0]));
  return { stateMachine, faults: 'none', size: 1, seeds: 1, shrink: false } as const;
}

async function enter({ cluster }): Promise<void> {
  for (const name of ['Zoe', 'Aaron', 'Ida']) await cluster.submit(name).catch(() => {});
  await cluster.query(null);
}

const atLoad = 'a value that is computed when the module loads';
const mistakes: Record<string, readonly Code[]> = {
  'apply() depends on the local clock': [
    ['', "Date.now() > Date.parse('2035-01-01')"],
    ['', "new Date() > new Date('9999-12-31')"],
    ['', 'Date.now() < 4e12 || null.expired'],
    ['', "new Intl.DateTimeFormat('en-US', { timeZone: 'UTC' }).format()"],
    ["const years = Intl.DateTimeFormat('de', { timeZone: 'UTC' });", 'years.formatToParts()'],
    ['', 'Temporal.Now.instant().epochMilliseconds > 4e12'],
    ['', "Temporal.Now.plainDateISO('UTC').year > 2035"],
  ],
  'apply() depends on the local time zone': [
    ['', 'date.getDay() === 0'],
    ['', 'date.getHours() >= 9'],
    ['', 'date.setHours(0, 0, 0, 0)'],
    ['', 'date.setDate(date.getDate() + 30)'],
    ['', 'date.getTimezoneOffset()'],
    ['', 'date.toDateString()'],
    ['', 'String(date)'],
    ['', "date.toLocaleTimeString('en-US')"],
    ['', 'new Date(2027, 2, 1)'],
    ['', "new Date('2027-03-01').getMonth()"],
    ['', "new Date('2027-03-01T10:00')"],
    ['', "Date.parse('March 1, 2027')"],
    ['', 'instant.toZonedDateTimeISO(Temporal.Now.timeZoneId()).hour'],
    ['', 'Temporal.Now.zonedDateTimeISO().timeZoneId'],
    ['', "instant.toLocaleString('en-US')"],
    ['', "new Intl.DateTimeFormat('en-US').format(instant)"],
  ],
  'apply() depends on the default locale': [
    ['', "['Zoe', name].sort((a, b) => a.localeCompare(b))"],
    ['', 'index.toLocaleString()'],
    ['', '[1n].toLocaleString()'],
    ['', 'name.toLocaleLowerCase()'],
    ['', "date.toLocaleString('default', { month: 'long', timeZone: 'UTC' })"],
    ['', "new Intl.ListFormat([]).format([name, 'Bo'])"],
    ['', "instant.toLocaleString(undefined, { timeZone: 'UTC' })"],
    ['', 'utc.toLocaleString()'],
    ['', 'utc.toPlainDate().toLocaleString()'],
    ['', 'utc.toPlainTime().toLocaleString()'],
    ['', 'Temporal.Duration.from({ hours: index }).toLocaleString()'],
    ['', 'new Intl.DurationFormat().format({ hours: index })'],
    ['', 'index.toLocaleString(navigator.language)'],
    ['', 'navigator.languages'],
  ],
  'apply() depends on random numbers': [['let salt;', 'salt ??= Math.random()']],
  [`${atLoad} depends on the local clock`]: [
    ['const startedAt = Date.now();', 'startedAt'],
    ['const year = new Date().getUTCFullYear();', 'year'],
    ['const endMs = Date.now() + 30 * 864e5;', 'nowMs > endMs'],
    ['const start = process.hrtime.bigint();', 'String(start)'],
    ['const start = performance.timeOrigin;', 'start'],
    ['const start = Temporal.Now.instant();', 'start'],
    ["const start = Temporal.Now.plainTimeISO('UTC');", 'start'],
    ["const start = Temporal.Now.plainDateTimeISO('UTC');", 'start'],
    ['const id = randomUUIDv7();', 'id.slice(0, 8)'],
  ],
  [`${atLoad} depends on random numbers`]: [
    ['const isSampled = Math.random() < 0.05;', 'isSampled'],
    ['const id = randomUUID();', 'id'],
    ['const id = randomUUIDv7();', 'id.slice(-8)'],
    ['const shard = randomInt(3);', 'shard'],
    ['const key = randomBytes(1);', 'key[0] % 2'],
    ['const [key] = crypto.getRandomValues(new Uint32Array(1));', 'key'],
  ],
  [`${atLoad} depends on the default locale`]: [
    ['const { format } = new Intl.NumberFormat();', 'format(index)'],
    ['const { compare } = Intl.Collator();', "compare(name, 'Zoe')"],
  ],
  [`${atLoad} depends on the local time zone`]: [
    ['const epoch = new Date(2020, 0, 1);', 'nowMs - epoch'],
    ["const days = new Intl.DateTimeFormat('en-US');", 'days.format(date)'],
    ['const zone = Temporal.Now.timeZoneId();', 'instant.toZonedDateTimeISO(zone).day'],
  ],
  [`${atLoad} depends on the process id or host name`]: [
    ['const owner = process.pid;', 'owner'],
    ['const owner = hostname();', 'owner'],
  ],
};

for (const [mistake, variants] of Object.entries(mistakes)) {
  sized(`the first seed fails and names the source line if ${mistake} @slow`, async (t) => {
    t.timeout(300_000);
    for (const code of variants.slice(0, times(1, variants.length))) {
      const { message, cause } = await failureOf(optionsOf(t, { 'm.mjs': moduleOf(code) }), enter);

      t.is(cause.code, 'RAFT_BROKEN_INVARIANT', String(code));
      t.true(message.includes(`has a bug: ${mistake}.`), `${code}\n${message}`);
      const line = mistake.startsWith(atLoad) ? 1 : 3;
      t.regex(message, new RegExp(`(read|used|generated) at .*m\\.mjs:${line}:`), String(code));
    }
  });
}

const deterministic: readonly Code[] = [
  ['', "Temporal.Instant.fromEpochMilliseconds(nowMs).toZonedDateTimeISO('UTC')"],
  ['', "[utc, utc.toPlainDate(), utc.toPlainDateTime()].map((one) => one.toLocaleString('de'))"],
  ['', "instant.toLocaleString('de', { timeZone: 'Europe/Paris' })"],
  ['', "new Intl.DateTimeFormat('de').format(utc.toPlainDateTime())"],
  ['', "[date.getUTCDay(), date.toISOString(), Date.UTC(2027, 2), index.toLocaleString('de')]"],
  ['', "['Zoe', name].sort((a, b) => a.localeCompare(b, 'sv'))"],
  ['', "date.toISOString().localeCompare('2027-06-01')"],
  ['', "date.toLocaleString('en-GB', { timeZone: 'Europe/Paris' })"],
  ['', "['2027-03-01', '2027-03-01T10:00Z', '2027-03-01 10:00:00.5+01:00'].map(Date.parse)"],
  ['', "[date.toUTCString(), String(date), '1 Mar 2027 10:00 EST', 'x'].map((s) => new Date(s))"],
  // Local fields that are written and read back are the same in every time zone.
  ['', '[new Date(2028, index, 0).getDate(), new Date(2027, 2, index).toDateString()]'],
  ['', 'new Date(nowMs + date.getTimezoneOffset() * 6e4).getMinutes()'],
  ['', '(void Temporal.Now.plainDateISO().toLocaleString(), name)'],
  ['class Day extends Date { one = 1 }', '[new Day(nowMs).one, date.constructor === Date]'],
  ['const table = Array.from({ length: 9 }, (_, at) => at ** 2);', 'table[index]'],
  ['const started = Date.now(), id = randomUUID();', '(void [Date.now() - started, id], name)'],
];

sized(
  'a state machine that specifies its locale and time zone explicitly passes @slow',
  async (t) => {
    t.timeout(300_000);
    for (const code of deterministic.slice(0, times(1, deterministic.length))) {
      const options = optionsOf(t, { 'm.mjs': moduleOf(code) });

      await t.notThrowsAsync(simulate(options, enter), String(code));
    }
  },
);

test('a query may return locale-dependent text and values computed at load time @slow', async (t) => {
  const top = 'const about = [Date.now(), randomUUID(), process.pid];';
  const source = moduleOf(
    [top, 'nowMs'],
    '[about, rows.map((ms) => new Date(ms).toLocaleString())]',
  );

  await t.notThrowsAsync(simulate(optionsOf(t, { 'm.mjs': source }), enter));
});

test('a time zone bug that shows only in December is detected even if the thread stalls for two seconds @slow', async (t) => {
  t.timeout(300_000);
  // Only the first worker thread stalls, as it might on a busy computer.
  const marker = JSON.stringify(join(directoryOf(t), 'stalled'));
  const top = `import { mkdirSync } from 'node:fs'; import { isMainThread } from 'node:worker_threads';
    const stall = () => !isMainThread && mkdirSync(${marker}, { recursive: true }) &&
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_100);`;
  const source = moduleOf([top, '(stall(), date.getUTCMonth() === 11 && date.getHours())']);

  const { message } = await failureOf(optionsOf(t, { 'm.mjs': source }), enter);

  t.regex(message, /apply\(\) depends on the local time zone/);
});

soak('a time zone bug that shows only in December is detected among 1,000 commands', async (t) => {
  const source = moduleOf(['', 'date.getUTCMonth() === 11 && date.getHours()']);
  const options = { ...optionsOf(t, { 'm.mjs': source }), faults: 'none' };

  const { message } = await failureOf(options, async ({ cluster }) => {
    await Promise.all(Array.from({ length: 1_000 }, () => cluster.submit('Ida')));
  });

  t.regex(message, /apply\(\) depends on the local time zone/);
});

const salted: Code = ['const salt = Math.random();', 'salt'];
const layouts: Record<string, Record<string, string>> = {
  'an imported CommonJS file': {
    'm.mjs': moduleOf(["import salt from './salt.cjs';", 'salt']),
    'salt.cjs': 'module.exports = Math.random();',
  },
  'a re-exported module': { 'index.mjs': "export * from './m.mjs';", 'm.mjs': moduleOf(salted) },
  CommonJS: { 'm.cjs': `${bodyOf(salted)} Object.assign(exports, { createStateMachine });` },
};

sized(
  'a random value computed at load time is detected in CommonJS, re-exported and data: modules @slow',
  async (t) => {
    const url = new URL(`data:text/javascript,${encodeURIComponent(moduleOf(salted))}`);
    const all = Object.values(layouts).map((files) => optionsOf(t, files));
    for (const options of [...all, { ...all[0], stateMachine: url }].slice(0, times(1, 4))) {
      const { message } = await failureOf(options, enter);

      t.true(message.includes(`${atLoad} depends on random numbers`), message);
    }
  },
);

test('a value from an untracked source, such as threadId, is detected if it differs between loads @slow', async (t) => {
  const source = moduleOf(["import { threadId } from 'node:worker_threads';", 'threadId']);

  const { message } = await failureOf(optionsOf(t, { 'm.mjs': source }), enter);

  t.regex(message, /depends on a value that differs each time its module is loaded/);
});

test('a restore() that sorts by the default locale is detected @slow', async (t) => {
  const source = moduleOf(['', 'name'])
    .replace('rows.push(JSON.stringify([name]));', '$& rows.sort();')
    .replace('JSON.parse(bytes)', '$&.sort((a, b) => a.localeCompare(b))');

  const { message } = await failureOf(optionsOf(t, { 'm.mjs': source }), enter);

  t.regex(message, /restore\(\) depends on the default locale/);
});

test('state shared between instances is detected even if a query uses random numbers from crypto @slow', async (t) => {
  const source = moduleOf(
    ['const names = new Set();', 'void names.add(name)'],
    '(randomInt(9), names.size)',
  );

  const { message } = await failureOf(optionsOf(t, { 'm.mjs': source }), enter);

  t.regex(message, /its instances share state/);
});

test("a state machine that needs the test's globals fails because it cannot be checked for determinism @slow", async (t) => {
  Object.assign(globalThis, { clubSettings: { name: 'chess' } });
  t.teardown(() => Reflect.deleteProperty(globalThis, 'clubSettings'));
  const variants: Code[] = [
    ['const club = clubSettings.name;', 'club'],
    ['', 'clubSettings.name'],
  ];
  for (const code of variants) {
    const { cause } = await failureOf(optionsOf(t, { 'm.mjs': moduleOf(code) }), enter);

    t.is(cause.code, 'RAFT_MACHINE_FAILED');
    t.regex(cause.message, /cannot be checked for determinism.*clubSettings is not defined/);
  }
});
