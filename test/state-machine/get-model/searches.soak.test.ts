/**
 * Tests, with the Spin model checker, that a `get` served from shared memory is never stale or
 * wrong. `get.pml` contains the model and its limits. To validate the model, each flaw disables one
 * safeguard and must cause a violation, and each goal is a kind of read that must be reachable.
 *
 * A search explores every interleaving of a few events, such as writes, elections and restarts. A
 * slot is a node's position in shared memory, which a later node may reuse. `get.pml` describes
 * each flaw.
 */
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';

const run = promisify(execFile);
const model = new URL('../../../test/state-machine/get-model/', import.meta.url);
const hasSpin = ['spin', 'cc'].every((program) => !spawnSync(program, ['-V']).error);
const withSpin = hasSpin ? test.serial : test.serial.skip;

const definitions = readFileSync(new URL('get.pml', model), 'utf8');

/** A setting is a number, or the name of one in `get.pml`. */
type Settings = Readonly<Record<string, number | string>>;

const write = { WRITES: 1 };
const election = { ...write, ELECTIONS: 1 };
const divergence = { ...election, DIVERGENCES: 1 };
const keys = { ...write, KEYS: 1, MOVES: 1, RESTARTS: 1 };

/** Searching all combinations together would need too many states. */
const searches: Record<string, Settings> = {
  'two writes, an election and a restart': { ...election, WRITES: 2, RESTARTS: 1 },
  'two elections, a restart and a diverged node': { ...divergence, ELECTIONS: 2, RESTARTS: 1 },
  'a fourth node': { ...write, PLAN: 'ADD_D', RESTARTS: 1 },
  'a replaced node': { ...write, PLAN: 'REPLACE_C' },
  'a replaced node, an election and a diverged node': { ...divergence, PLAN: 'REPLACE_C' },
  'a reused slot and an election': { ...election, PLAN: 'REUSE_SLOT' },
  'a reused slot, an election and a diverged node': { ...divergence, PLAN: 'REUSE_SLOT' },
  'two writes and reused memory': { ...keys, WRITES: 2, RESTARTS: 0 },
  'reused memory and a restart': keys,
  'an election and a snapshot': { ...election, KEYS: 1 },
};

/** Each flaw has bounds that lie within those of a search above. */
const staleWith: Record<string, Settings> = {
  TERM_NOT_READ_AGAIN: { ...divergence, RESTARTS: 1 },
  MAJORITY_NOT_COUNTED: divergence,
  LATER_PROMISE_COUNTS: divergence,
  OUTGOING_NOT_COUNTED: { ...divergence, PLAN: 'REPLACE_C' },
  FIRST_NODES_COUNTED: { ...divergence, PLAN: 'REPLACE_C' },
  OTHERS_NOT_ASKED: write,
  ONLY_VOTERS_ASKED: { ...write, PLAN: 'ADD_D' },
  LIST_NOT_TAKEN: { ...write, PLAN: 'REUSE_SLOT' },
  TERM_BEFORE_OWN_ENTRY: divergence,
  PROMISE_AFTER_VOTE: divergence,
  CHANGE_NOT_PUBLISHED: { ...divergence, PLAN: 'REPLACE_C' },
  REVISION_AFTER_RESPONSE: write,
  NEWEST_LOST_AT_RESTART: { ...write, RESTARTS: 1 },
  LISTED_AFTER_START: { ...write, PLAN: 'REUSE_SLOT' },
  NEWEST_NOT_INHERITED: { ...write, PLAN: 'REUSE_SLOT' },
};

const wrongWith: Record<string, Settings> = {
  OLDEST_NOT_CHECKED: keys,
  TERM_NOT_CHECKED_AFTER_COPY: keys,
  TERM_CHECKED_BEFORE_OLDEST: keys,
  ODD_SEQUENCE_ACCEPTED: keys,
  SEQUENCE_NOT_READ_AGAIN: keys,
  REVISION_BEFORE_VERSION: keys,
  OLDEST_AFTER_FREE: keys,
  KEYS_MOVED_WHILE_EVEN: keys,
  VERSION_MOVED_IN_SILENCE: keys,
  TERM_KEPT_AT_RESTART: keys,
  TERM_KEPT_AT_SNAPSHOT: { ...election, KEYS: 1 },
};

const goals: Record<string, Settings> = {
  READ_AFTER_ELECTION: election,
  READ_IN_JOINT_CONFIGURATION: { ...write, PLAN: 'REPLACE_C' },
  READ_AFTER_CHANGE: { ...election, PLAN: 'REUSE_SLOT' },
  READ_AFTER_REUSE_OF_MEMORY: keys,
};

let directory: string | undefined;
let compiled: Promise<string> | undefined;

test.after.always(() => {
  if (directory !== undefined) rmSync(directory, { recursive: true });
});

/** Compiles the verifier and resolves to its directory. It stores full states, not hashes. */
async function compile(): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'balsa-test-'));
  directory = cwd;
  cpSync(model, cwd, { recursive: true });
  await run('spin', ['-a', 'get.pml'], { cwd });
  const flags = ['-O1', '-w', '-DSAFETY', '-DNOREDUCE', '-DMEMLIM=2048'];
  await run('cc', [...flags, '-o', 'pan', 'pan.c'], { cwd });
  return cwd;
}

function numberOf(setting: number | string): string {
  if (typeof setting === 'number') return String(setting);
  const number = new RegExp(`^#define ${setting} (\\d+)`, 'm').exec(definitions)?.[1];
  if (number === undefined) throw new Error(`get.pml does not define ${setting}`);
  return number;
}

/** Resolves to the assertion that fails. Rejects if a limit has ended the search. */
async function violationWith(settings: Settings): Promise<string | undefined> {
  compiled ??= compile();
  const cwd = await compiled;
  const env = Object.fromEntries(Object.entries(settings).map(([k, v]) => [k, numberOf(v)]));
  // -E: a reader may wait for ever. -b: a path that is too deep is an error.
  const { stdout } = await run('./pan', ['-E', '-b', '-n', '-m100000', '-w22'], { cwd, env });
  const assertion = /^pan:1: assertion violated (.*) \(at depth/m.exec(stdout)?.[1];
  if (assertion !== undefined) return assertion;
  const isCut = /not completed|too small|out of memory|MEMLIM/.test(stdout);
  if (isCut || !/^Full statespace search/m.test(stdout) || !/errors: 0$/m.test(stdout)) {
    throw new Error(`the search is not exhaustive:\n${stdout}`);
  }
  return undefined;
}

const inWords = (name: string): string => name.toLowerCase().replaceAll('_', ' ');

for (const [title, bounds] of Object.entries(searches)) {
  withSpin(`Spin finds no stale or wrong read with ${title}`, async (t) => {
    t.is(await violationWith(bounds), undefined);
  });
}

withSpin('Spin finds no stale read when the redundant safeguards are disabled', async (t) => {
  const bounds = { ...divergence, PLAN: 'REUSE_SLOT' };

  t.is(await violationWith({ ...bounds, FLAW: 'NO_SPARE_RULES' }), undefined);
});

for (const [FLAW, bounds] of Object.entries(staleWith)) {
  withSpin(`Spin finds a stale read when the model has this flaw: ${inWords(FLAW)}`, async (t) => {
    t.is(await violationWith({ ...bounds, FLAW }), '(present>=heardBefore)');
  });
}

for (const [FLAW, bounds] of Object.entries(wrongWith)) {
  withSpin(`Spin finds a wrong value when the model has this flaw: ${inWords(FLAW)}`, async (t) => {
    t.is(await violationWith({ ...bounds, FLAW }), '(value==present)');
  });
}

for (const [GOAL, bounds] of Object.entries(goals)) {
  withSpin(`in the model of get, a ${inWords(GOAL)} can succeed`, async (t) => {
    t.regex(String(await violationWith({ ...bounds, GOAL })), RegExp(`goal==${numberOf(GOAL)}`));
  });
}

test('every flaw and goal that get.pml defines is covered by a search in this file', (t) => {
  const section = definitions.slice(definitions.indexOf('FLAW:'), definitions.indexOf('PLAN:'));
  const names = Array.from(section.matchAll(/^#define (\w+)/gm), ([, name]) => name);

  const searched = [...Object.keys({ ...staleWith, ...wrongWith, ...goals }), 'NO_SPARE_RULES'];
  t.deepEqual(names.sort(), searched.sort());
});
