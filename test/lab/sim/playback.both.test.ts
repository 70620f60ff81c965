/**
 * Tests `balsa sim playback`, which replays a run of a real cluster from its input logs. An input
 * log (`.tape` file), written with the `recordTo` option, contains everything that one node
 * received.
 */
import { cp, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { runCommandLine } from '../../../src/cli/command-line.ts';
import { createCluster } from '../../../src/index.ts';
import { type LoggedLine, playBack } from '../../../src/lab/sim/playback.ts';
import { PlaybackProbe } from '../../../src/lab/sim/recording/playback-probe.ts';
import type { InputRecord } from '../../../src/replica/input-log/input-log.ts';
import { readInputLog } from '../../../src/replica/input-log/input-log-file.ts';
import type { Ended } from '../../cli/balsa.ts';
import { inProcess } from '../../cli/in-process.ts';
import { soak, test } from '../../support/soak.ts';

/** A cluster that loses its leader twice, once to a crash, and whose log is trimmed. */
async function record(directory: string): Promise<void> {
  await using cluster = await createCluster({
    recordTo: directory,
    seed: 11,
    // Long timeouts keep a busy machine from causing extra elections.
    electionTimeout: { minMs: 2_000, maxMs: 4_000 },
    entryBytesMax: 4096,
    checkpointBytes: 4096,
  });
  // This key makes the digest depend on the time.
  await cluster.set('timed', 1, { ttlMs: 3_600_000 });
  for (let round = 0; round < 3; round += 1) {
    for (let at = 0; at < 16; at += 1) {
      const writes = [1, 2, 3].map((n) => cluster.set(`k${(at * n) % 7}`, `${round} ${at} ${n}`));
      await Promise.all([...writes, cluster.get(`k${at % 7}`)]);
    }
    // The last of these reads waits for the delete.
    await cluster.set('brief', 1, { ttlMs: 2 });
    while (await cluster.has('brief', { node: await cluster.waitForLeader() }));
    if (round === 0) {
      const restarted = cluster.once('node-started');
      await cluster.crash(await cluster.waitForLeader(), { restart: true });
      await restarted;
    }
    const follower = cluster.nodes.find((id) => id !== cluster.leaderId) ?? 'n1';
    if (round === 1) await cluster.transferLeadership(follower);
    await cluster.waitForConverged();
  }
}

const balsa = (args: readonly string[]): Promise<Ended> => inProcess(runCommandLine, args);

async function linesOf(directory: string): Promise<LoggedLine[]> {
  const lines: (LoggedLine & { readonly atMs: number })[] = [];
  for (const inputLog of await readdir(directory)) {
    const text = await readFile(join(directory, inputLog), 'utf8');
    let atMs = 0;
    for (const [at, logged] of readInputLog(text, inputLog).entries()) {
      if (logged.kind !== 'call') atMs = logged.atMs;
      lines.push({ inputLog, line: at + 1, record: logged, atMs });
    }
  }
  return lines.sort((one, other) => one.atMs - other.atMs);
}

function withLateFrames(line: LoggedLine): LoggedLine {
  if (line.record.kind !== 'turn') return line;
  const frames = line.record.frames.map((frame) => ({ ...frame, lateTicks: frame.lateTicks + 1 }));
  return { ...line, record: { ...line.record, frames } };
}

function withHeldWrites(line: LoggedLine): LoggedLine {
  if (line.record.kind !== 'turn') return line;
  const time = { ...line.record.time, holdsWrites: true };
  return { ...line, record: { ...line.record, time } };
}

/** Asserts that the dashboard recording of a playback shows the elections and the crash. */
async function checkRecording(t: ExecutionContext, lines: readonly LoggedLine[]): Promise<void> {
  const probe = new PlaybackProbe();
  await playBack(lines, probe);
  const { nodes, events } = probe.finish('a run', []);

  t.deepEqual(nodes, ['n1', 'n2', 'n3']);
  const won = events.filter((event) => event.kind === 'election' && event.step === 'won');
  t.true(won.length >= 2);
  t.is(events.filter((event) => event.kind === 'node' && event.state === 'down').length, 1);
  const appends = events.flatMap((event) => {
    return event.kind === 'message' && event.type === 'AppendEntries' ? event : [];
  });
  // The only lost messages are those in flight to or from the node that crashed.
  const arrived = appends.filter(({ until }) => until !== null);
  t.true(arrived.length > 0.8 * appends.length, `${arrived.length} of ${appends.length}`);
}

test('a run with a crash and a leadership transfer replays identically, and altered input logs are detected @slow', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'balsa-inputs-'));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  await record(directory);

  const lines = await linesOf(directory);
  const result = await playBack(lines);

  t.is(result.departure, undefined);
  t.is(lines.filter(({ record: { kind } }) => kind === 'begin').length, 4);
  t.true(result.turns > 50 && result.frames > 100 && result.digests > 0);
  t.true(result.elections >= 2 && result.commitIndex > 20);
  t.truthy((await playBack(lines.map(withLateFrames))).departure, 'playback uses lateTicks');
  t.truthy((await playBack(lines.map(withHeldWrites))).departure, 'playback uses holdsWrites');
  const page = join(directory, 'page.html');
  const { exitCode, stdout } = await balsa(['sim', 'playback', directory, '--html', page]);
  t.is(exitCode, 0);
  t.regex(await readFile(page, 'utf8'), /^<!doctype html>/);
  // The page names the keys in the input logs, which are private too.
  if (process.platform !== 'win32') t.is((await stat(page)).mode & 0o077, 0);
  t.regex(stdout, /^4 input logs, 1 of them truncated when a node's thread exited\n/);
  t.regex(stdout, /Every step had the same result as in the recorded run/);

  await checkRecording(t, lines);

  const at = lines.findLastIndex(({ record: logged }) => {
    return logged.kind === 'turn' && logged.frames.some(({ kind }) => kind === 1);
  });
  const altered = lines.map((line, position): LoggedLine => {
    const { record: logged } = line;
    if (position !== at || logged.kind !== 'turn') return line;
    return { ...line, record: { ...logged, frames: [] } };
  });
  const { departure: departed } = await playBack(altered);
  t.is(departed?.inputLog, lines[at]?.inputLog);
  t.true((departed?.line ?? 0) >= (lines[at]?.line ?? 0));
});

soak(
  "playback reports a step at which a node's state or sent messages differ from the recorded ones",
  async (t) => {
    const directory = await mkdtemp(join(tmpdir(), 'balsa-inputs-'));
    t.teardown(() => rm(directory, { recursive: true, force: true }));
    await record(directory);
    const lines = await linesOf(directory);
    const position = lines.findIndex(({ record: logged }) => {
      return logged.kind === 'turn' && logged.attempts.length > 0;
    });
    const alter = async (change: Partial<InputRecord>): Promise<string> => {
      const altered = lines.map((line, at) => {
        return at === position
          ? { ...line, record: { ...line.record, ...change } as InputRecord }
          : line;
      });
      return (await playBack(altered)).departure?.text ?? '';
    };

    t.regex(
      await alter({ state: '9 leader n1 9 9 9' }),
      /^The node's state is '.*' in playback, but was '9 leader n1 9 9 9' when recorded\.$/s,
    );
    t.regex(await alter({ attempts: '' }), /^The node sent more messages in playback/);
    t.regex(
      await alter({ attempts: '.'.repeat(500) }),
      /^The node sent fewer messages in playback/,
    );
  },
);

const damages: readonly (readonly [string, (text: string) => string, RegExp])[] = [
  ['a letter altered', (text) => text.replace(/"ticks":\d/, '"ticks":x'), /Line \d+ .*is damaged/],
  ['a line missing', without(3), /Line 3 of n1.1.tape fails its checksum.*lines are missing/],
  ['no beginning', without(1), /Line 1 of n1.1.tape fails its checksum/],
  [
    'not an input log',
    () => '{"kind":"begin"}\n',
    /Line 1 of n1.1.tape is not an input log record/,
  ],
  ['bytes of anything', () => '\0\u0001\n\n', /Line 1 of n1.1.tape is not an input log record/],
];

function without(line: number): (text: string) => string {
  return (text) =>
    text
      .split('\n')
      .toSpliced(line - 1, 1)
      .join('\n');
}

test('playback exits with RAFT_INVALID_TAPE for a damaged input log or logs from different runs, but accepts a truncated one @slow', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'balsa-inputs-'));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  const [one, other, copy] = ['one', 'other', 'copy'].map((name) => join(directory, name));
  for (const recordTo of [one, other] as string[]) {
    await using cluster = await createCluster({ size: 1, recordTo });
    await cluster.set('a', 1);
  }
  const inputLog = join(String(one), 'n1.1.tape');
  const whole = await readFile(inputLog, 'utf8');
  const played = async (text: string): Promise<Ended> => {
    await writeFile(inputLog, text);
    return balsa(['sim', 'playback', String(one)]);
  };

  for (const [name, damage, message] of damages) {
    const { exitCode, stderr } = await played(damage(whole));
    t.is(exitCode, 2, name);
    t.regex(stderr, /^balsa: RAFT_INVALID_TAPE: /, name);
    t.regex(stderr, message, name);
  }
  t.regex((await played('')).stderr, /RAFT_INVALID_TAPE: No input log has a complete line/);
  // A thread that is killed leaves a log whose last line is either cut off or complete.
  for (const [text, exitCode] of [
    [whole.slice(0, -9), 0],
    [whole, 0],
  ] as const) {
    t.is((await played(text)).exitCode, exitCode);
  }
  await cp(String(one), String(copy), { recursive: true });
  await cp(join(String(other), 'n1.1.tape'), join(String(copy), 'n2.1.tape'));
  const { exitCode, stderr } = await balsa(['sim', 'playback', String(copy)]);
  t.is(exitCode, 2);
  t.regex(
    stderr,
    /RAFT_INVALID_TAPE: The input logs n2.1.tape and n1.1.tape come from different runs/,
  );
});

test("a directory that cannot hold a run's input logs is rejected before any node starts", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'balsa-inputs-'));
  t.teardown(() => rm(directory, { recursive: true, force: true }));
  await writeFile(join(directory, 'n1.1.tape'), '');

  for (const recordTo of ['/dev/null/inputs', directory]) {
    const refusal = { code: 'RAFT_INVALID_OPTION', message: /[Tt]he 'recordTo' directory/ };
    await t.throwsAsync(createCluster({ size: 1, recordTo }), refusal);
    const { exitCode, stderr } = await balsa(['chaos', '--nemesis', 'none', '--record', recordTo]);
    t.is(exitCode, 2);
    t.regex(stderr, /RAFT_INVALID_OPTION: .*[Tt]he --record directory/);
  }
});

test('playback of a directory without input logs exits with code 2', async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'balsa-inputs-'));
  t.teardown(() => rm(directory, { recursive: true, force: true }));

  const { exitCode, stderr } = await balsa(['sim', 'playback', directory]);

  t.is(exitCode, 2);
  t.regex(stderr, /contains no input logs/);
});
