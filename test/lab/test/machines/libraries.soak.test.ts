/**
 * Tests `simulate()` and real clusters with state machines that are built on sql.js and Immer,
 * which are installed from test/projects/machines.
 */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { createCluster } from '../../../../src/index.ts';
import { simulate } from '../../../../src/lab/test/index.ts';
import { exampleFiles } from '../../../docs/markdown.ts';
import { addPackages, emptyProject } from '../../../package/project.ts';
import { directoryOf } from '../../../support/directory.ts';
import { failureOf } from '../programs.ts';

const onSqlite = exampleFiles['seats.mjs'];
const onImmer = `import { enableMapSet, freeze, produce } from 'immer';
  enableMapSet();
  export function createStateMachine() {
    let seats = freeze(new Map());
    return {
      apply({ seat, user }, _index, { nowMs }) {
        const before = seats;
        seats = produce(seats, (draft) => {
          if (!draft.has(seat)) draft.set(seat, { user, atMs: nowMs });
        });
        return seats !== before;
      },
      query: (seat) => seats.get(seat)?.user,
      snapshot: () => Buffer.from(JSON.stringify([...seats])),
      restore: (bytes) => (seats = freeze(new Map(JSON.parse(bytes)), true)),
    };
  }`;

async function moduleOf(t, source: string): Promise<URL> {
  t.timeout(300_000);
  const cwd = emptyProject(t, { 'seats.mjs': source });
  await addPackages(cwd, 'machines');
  return pathToFileURL(join(cwd, 'seats.mjs'));
}

async function reserve(sim): Promise<void> {
  const users = ['ann', 'bob'];
  const responses = await Promise.all(
    users.map((user) => sim.run(user, (store) => store.submit({ seat: 'A1', user }))),
  );
  const winners = users.filter((_, at) => responses[at].result);
  if (String(winners) !== (await sim.cluster.query('A1'))) throw new Error('wrong owner');
}

for (const [library, source] of Object.entries({ 'sql.js': onSqlite, Immer: onImmer })) {
  test.serial(
    `a correct state machine built on ${library} passes simulate() twice in a row`,
    async (t) => {
      const stateMachine = await moduleOf(t, source);
      for (const seeds of [100, 5]) {
        t.like(await simulate({ stateMachine, retry: true, seeds }, reserve), { seeds });
      }
    },
  );

  test.serial(`a state machine on ${library} survives a crash and a restart`, async (t) => {
    // With a version, closing the cluster saves a snapshot, so the second start calls `restore`.
    const versioned = source
      .replace('return {', '$& version: 1,')
      .replace('Seats {', '$& version = 1;');
    const stateMachine = await moduleOf(t, versioned);
    const options = { stateMachine, dataDir: directoryOf(t), retry: true };
    for (const user of ['ann', 'bob']) {
      await using cluster = await createCluster(options);
      await cluster.submit({ seat: 'A1', user });
      await cluster.crash('all');
      await cluster.waitForConverged();
      t.is(await cluster.query('A1'), 'ann');
    }
  });
}

for (const [mistake, source, right, wrong] of [
  ['CURRENT_DATE in SQL', onSqlite, '(?, ?, ?)', '(?, ?, ? || CURRENT_DATE)'],
  ['Math.random() in a SQL parameter', onSqlite, 'nowMs]', 'Math.random()]'],
  ['Date.now() in an Immer recipe', onImmer, 'atMs: nowMs', 'isOpen: nowMs + 9e5 > Date.now()'],
]) {
  test.serial(`simulate() names the source line that uses ${mistake}`, async (t) => {
    const stateMachine = await moduleOf(t, source.replace(right, wrong));

    const { message } = await failureOf({ stateMachine, retry: true }, reserve);

    const line = source.slice(0, source.indexOf(right)).split('\n').length;
    t.regex(message, new RegExp(`is (read|generated) at .*seats\\.mjs:${line}:`));
  });
}

test.serial(
  'while simulate() diagnoses an incomplete snapshot, each sql.js instance still gets a different random file name',
  async (t) => {
    const source = onSqlite
      .replace('class Seats {', 'export const names = []; $& #count = 0;')
      .replace('constructor() {', '$& names.push(this.#state.db.filename);')
      .replace('=== 1;', '=== 1 || ++this.#count;');
    const stateMachine = await moduleOf(t, source);

    const { message } = await failureOf({ stateMachine, retry: true }, reserve);

    const { names } = await import(stateMachine.href);
    t.regex(message, /snapshot\(\) omits part of the state/);
    t.is(new Set(names).size, names.length);
  },
);
