/**
 * Tests the BALSA_ACTOR_CRASHED process warning, which the supervisor emits so that a crash does
 * not go unnoticed when no listener is registered. A listener is either a subscriber to all of the
 * supervisor's events, or a monitor, which is notified when one actor dies.
 */
import { setImmediate } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { Child } from '../../src/actor/supervisor/child.ts';
import { CrashWarnings } from '../../src/actor/supervisor/crash-warnings.ts';
import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import type { SupervisorOptions } from '../../src/actor/supervisor/supervisor-options.ts';
import { systemClock } from '../../src/base/time/clock.ts';
import { until } from '../support/until.ts';
import { deathOf, eventOf, obligingWorker as worker } from './fixtures/waits.ts';

type Warning = Error & { code: string; detail: string };

function supervise(t: ExecutionContext, options: SupervisorOptions = {}) {
  const seen: Warning[] = [];
  const others = process.listeners('warning');
  process.removeAllListeners('warning').on('warning', (warning: Warning) => {
    if (warning.code === 'BALSA_ACTOR_CRASHED') seen.push(warning);
  });
  const supervisor = new Supervisor({ backoff: { initialMs: 0 }, ...options });
  t.teardown(async () => {
    await supervisor[Symbol.asyncDispose]();
    process.removeAllListeners('warning');
    for (const listener of others) process.on('warning', listener);
  });
  /** Makes the child crash. Polls for the crash, because a listener would suppress the warning. */
  async function fail(child: Child, message = 'out of ink'): Promise<void> {
    await until(() => child.state === 'ready');
    const { incarnation } = child;
    supervisor.tell(child.ref, { kind: 'fail', message });
    await until(() => child.incarnation !== incarnation);
  }
  const warnings = () => setImmediate(seen);
  const messages = async () => (await warnings()).map(({ message }) => message);
  return { supervisor, fail, warnings, messages };
}

test.serial(
  'an actor that crashes without a listener causes a warning with the stack trace',
  async (t) => {
    const { supervisor, fail, warnings, messages } = supervise(t);

    await fail(await supervisor.start({ id: 'a', worker, restart: 'temporary' }));

    t.deepEqual(await messages(), ['Actor a crashed: out of ink']);
    t.regex((await warnings())[0].detail, /^Error: out of ink\n +at .*obliging\.[jt]s:\d+/);
  },
);

test.serial(
  'a subscriber or a monitor of the crashed actor suppresses the warning, but only while it is registered @slow',
  async (t) => {
    const { supervisor, fail, messages } = supervise(t);
    const child = await supervisor.start({ id: 'a', worker });
    supervisor.monitor(supervisor.prepare({ id: 'b', worker }).id, () => {});

    await Promise.all([eventOf(supervisor, 'down'), fail(child, 'subscribed')]);
    await Promise.all([deathOf(supervisor, 'a'), fail(child, 'monitored')]);
    await fail(child, 'unheard');

    t.deepEqual(await messages(), ['Actor a crashed: unheard']);
  },
);

test.serial(
  'there is no warning for a requested crash, restart or stop, or for an error that a caller receives @slow',
  async (t) => {
    const { supervisor, messages } = supervise(t);
    let failOnLoad = true;
    const spec = { id: 'a', worker, restart: 'temporary', data: () => ({ failOnLoad }) } as const;

    await t.throwsAsync(supervisor.start(spec), { message: /refused to load/ });
    failOnLoad = false;
    const child = await supervisor.start(spec);
    await t.throwsAsync(supervisor.ask(child.ref, { kind: 'fail', message: 'asked' }));
    await supervisor.crash('a');
    await supervisor.restart('a');
    await supervisor.stop('a');
    failOnLoad = true;
    await t.throwsAsync(supervisor.restart('a'), { message: /refused to load/ });

    t.deepEqual(await messages(), []);
  },
);

test.serial(
  'repeatedly failing restarts cause one warning, and a second one when the restart limit is exceeded @slow',
  async (t) => {
    const { supervisor, messages } = supervise(t, { intensity: 2 });
    let starts = 0;
    const data = () => ({ failOnLoad: starts++ > 0 });
    const child = await supervisor.start({ id: 'a', worker, data });

    await supervisor.crash('a');
    await until(() => starts > 1 && child.state === 'down');

    t.deepEqual(await messages(), [
      'Actor a crashed: refused to load',
      'Actor a exceeded its restart limit and will stay down: refused to load',
    ]);
  },
);

test.serial(
  'a repeated crash causes at most one warning per actor per minute, and the next warning counts the crashes since then @slow',
  async (t) => {
    let skippedMs = 0;
    const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + skippedMs };
    const { supervisor, fail, messages } = supervise(t, { clock });
    const [a, b] = await supervisor.startAll(['a', 'b'].map((id) => ({ id, worker })));

    for (const child of [a, a, b, a]) await fail(child);
    await until(() => a.state === 'ready' && b.state === 'ready');
    skippedMs = 60_000;
    await fail(a);

    t.deepEqual(await messages(), [
      'Actor a crashed: out of ink',
      'Actor b crashed: out of ink',
      'Actor a crashed (3 times since the last warning): out of ink',
    ]);
  },
);

test.serial('a different error of the same actor gets its own warning @slow', async (t) => {
  const { supervisor, fail, messages } = supervise(t);
  const child = await supervisor.start({ id: 'a', worker });

  for (const message of ['out of ink', 'paper jam', 'out of ink']) await fail(child, message);

  t.deepEqual(await messages(), ['Actor a crashed: out of ink', 'Actor a crashed: paper jam']);
});

test.serial(
  'an actor that crashes with a different error each time causes at most five warnings per minute',
  async (t) => {
    const { messages } = supervise(t);
    let nowMs = 0;
    const warnings = new CrashWarnings({ ...systemClock, nowMs: () => nowMs });
    const crash = (id: number) =>
      warnings.report('a', { reason: 'error', error: { name: 'Error', message: `job ${id}` } });

    for (let id = 0; id < 100; id += 1) crash(id);
    nowMs = 60_000;
    crash(100);

    t.deepEqual(await messages(), [
      ...[0, 1, 2, 3, 4].map((id) => `Actor a crashed: job ${id}`),
      'Actor a crashed (96 times since the last warning): job 100',
    ]);
  },
);

test.serial(
  'a handler that throws undefined is reported as a crash, not as a normal exit @slow',
  async (t) => {
    const { supervisor, messages } = supervise(t);
    const child = await supervisor.start({ id: 'a', worker, restart: 'temporary' });

    supervisor.tell(child.ref, { kind: 'throw' });
    await until(() => child.state !== 'ready');

    t.deepEqual(await messages(), [
      "Actor a crashed: One of the actor's handlers threw undefined instead of an Error.",
    ]);
  },
);

test.serial(
  'terminal escape sequences in an error message do not reach the warning @slow',
  async (t) => {
    const { supervisor, fail, warnings } = supervise(t);

    await fail(await supervisor.start({ id: 'a', worker, restart: 'temporary' }), '\u001b[2J');

    const [{ message, detail }] = await warnings();
    t.false(`${message}${detail}`.includes('\u001b'));
  },
);
