/**
 * Tests running scripts for the teaching tool chistributed on simulated Raft nodes, in virtual
 * time.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { systemClock } from '../../../src/base/time/clock.ts';
import { runBatchTask } from '../../../src/lab/chistributed/batch-task.ts';
import { Expectation } from '../../../src/lab/chistributed/expectation.ts';
import { runScript } from '../../../src/lab/chistributed/run-script.ts';
import { SimulatedRuntime } from '../../../src/lab/chistributed/simulated.ts';
import { soak, times } from '../../support/soak.ts';

const examples = fileURLToPath(new URL('../../../examples/chistributed/', import.meta.url));
const scripts = readdirSync(examples).filter((file) => file.endsWith('.chi'));

/** Runs lines on simulated nodes; resolves to what they printed and to the time that passed. */
async function run(lines: string, seed = 1) {
  const runtime = new SimulatedRuntime();
  let [text, log] = ['', ''];
  await runScript({
    input: (async function* () {
      yield* lines.trim().split('\n');
    })(),
    configuration: { overrides: ['nodes=a b c'] },
    runtime,
    seed,
    logLevel: 'debug',
    stderr: {
      write: (piece) => {
        log += piece;
      },
    },
    stdout: {
      write: (piece) => {
        text += piece;
      },
    },
  });
  return { text, log, ms: runtime.clock.nowMs() };
}

const startAll = 'start -n a\nstart -n b\nstart -n c\nwait -t 2\n';

/** How many examples run twice. */
const again = times(3, scripts.length);

soak(
  'every example script prints its expected output, and the same seed gives the same output',
  async (t) => {
    t.true(scripts.length > 10);
    for (const [at, script] of scripts.entries()) {
      const task = { script: examples + script, seed: 5, virtualTime: true, limitMs: 60_000 };

      const first = await runBatchTask(task);

      t.is(first.exitCode, 0, script);
      if (at < again) t.is((await runBatchTask(task)).stdout, first.stdout, script);
      const expected = readFileSync(examples + script.replace('.chi', '.expected'), 'utf8');
      t.is(new Expectation(expected).firstMismatch(first.stdout), undefined, script);
      t.true(first.elections > 0, script);
    }
  },
);

test('waiting for an hour of virtual time takes only a fraction of that in real time', async (t) => {
  const beganMs = systemClock.nowMs();

  const { text, ms } = await run(`${startAll}set -n a -k x -v 1 --wait\nwait -t 3600`);

  t.regex(text, /^SET id=1 OK: x = 1$/m);
  t.true(ms >= 3_602_000);
  t.true(systemClock.nowMs() - beganMs < 3_600_000 / 10);
});

test('a request without a majority times out, as it does on a real cluster', async (t) => {
  const { text } = await run(
    `${startAll}fail_node -n a\nset -n a -k x -v 1 --wait\nrecover_node -n a\nwait -t 2\n` +
      'set -n b -k x -v 2 --wait\nget -n a -k x --wait',
  );

  t.regex(text, /ERROR: SET id=1 failed .*no quorum or no leader/);
  t.regex(text, /SET id=2 OK: x = 2/);
  t.regex(text, /GET id=3 OK: x = 2/);
});

test("balsa's additional commands, such as leader, crash and status, work on simulated nodes", async (t) => {
  const { text } = await run(
    `${startAll}leader\ncrash -n a\nstatus\nrestart -n a\npause -n b\nresume -n b\n` +
      'delay -t 0.005\ndrop -r 0.1\nset -n c -k x -v 1 --wait\nseed',
  );

  t.regex(text, /Leader: [abc] \(term \d+\)/);
  t.regex(text, /a.*down/);
  t.regex(text, /SET id=1 OK: x = 1/);
});

test('show_queue lists the messages that a partition holds back', async (t) => {
  const { text } = await run(
    `${startAll}create_partition -n p -p a\nwait -t 1\nshow_queue\nremove_partition -n p --deliver`,
  );

  t.regex(text, /^[abc] -> [abc]: \w+$/m);
  t.notRegex(text, /does not support/);
});

test('different seeds elect different leaders @slow', async (t) => {
  const leaders = new Set<string>();
  for (let seed = 0; seed < 8; seed += 1) leaders.add((await run(`${startAll}leader`, seed)).text);

  t.true(leaders.size > 1);
});

test('the log reports starts, elections, faults and crashes', async (t) => {
  const [, leader] = /Leader: (\w)/.exec((await run(`${startAll}leader`)).text);

  const { log } = await run(
    `${startAll}create_partition -n p -p ${leader}\nwait -t 3\nremove_partition -n p\ncrash -n ${leader}`,
  );

  const beginning = `a connected.*${leader} started an election for term 1.*${leader} became leader in term 1.*'p' is active`;
  t.regex(
    log,
    new RegExp(`${beginning}.*became leader in term 2.*'p' was healed.*${leader} is down`, 's'),
  );
  t.regex(log, new RegExp(`${leader} stepped down`));
});

test('the logs command marks an entry that the leader could not commit', async (t) => {
  const [, leader] = /Leader: (\w)/.exec((await run(`${startAll}leader`)).text);
  const [one, other] = ['a', 'b', 'c'].filter((id) => id !== leader);

  const { text } = await run(`${startAll}set -n ${leader} -k x -v 1 --wait
crash -n ${one}
pause -n ${other}
set -n ${leader} -k y -v 2
wait -t 0.1
logs
logs -n d`);

  t.regex(text, new RegExp(`^${leader}: leader in term 1\n  index 1, term 1: new term$`, 'm'));
  t.regex(text, /term 1: set x\n {2}index \d+, term 1: set y \(not committed here\)\n/);
  for (const line of [`${one}: down`, `${other}: paused`, 'No such node: d'])
    t.true(text.includes(line));
});

test('crash and pause accept "leader" as the node name', async (t) => {
  const { text } = await run(`${startAll}leader
crash -n leader
crash -n leader
leader --wait
pause -n leader
logs`);

  const [first, second] = Array.from(text.matchAll(/Leader: (\w)/g), ([, id]) => id);
  for (const line of [`${first}: down`, 'There is no leader.', `${second}: paused`])
    t.true(text.includes(line), line);
});
