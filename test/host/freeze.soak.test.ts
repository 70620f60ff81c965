/**
 * Tests that time during which the process is frozen, for example by SIGSTOP, counts toward TTLs
 * but not toward call timeouts.
 *
 * To detect a freeze, balsa checks the clock periodically while any of its timers is pending. A
 * check that runs much too late means that the process was either frozen or busy.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import test from 'ava';
import { freezes, sleep, systemClock } from '../../src/base/time/clock.ts';
import { Freezes } from '../../src/base/time/freezes.ts';
import { fixture } from './program.ts';

const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;

onLinux(
  'if the process is stopped for longer than the call timeout, no call times out, but TTLs still expire',
  async (t) => {
    const limitMs = 4_000;
    const child = spawn(process.execPath, [fixture('freezes'), `${limitMs}`]);
    t.teardown(() => child.kill('SIGKILL'));
    const [printed, exit] = [child.stdout.toArray(), once(child, 'exit')];
    // Node.js has no event for a child that stops.
    while (!/\) T /.test(readFileSync(`/proc/${child.pid}/stat`, 'utf8'))) await delay(10);

    await delay(limitMs + 200);
    child.kill('SIGCONT');

    t.deepEqual(JSON.parse((await printed).join('')), { failures: [] });
    t.deepEqual(await exit, [0, null]);
  },
);

test.serial(
  'time that the process spent using the CPU does not count as frozen, even if it delayed the periodic check',
  (t) => {
    const watch = new Freezes(() => 0);
    const { user, system } = process.cpuUsage();
    const usedMs = (): number => {
      const used = process.cpuUsage({ user, system });
      return (used.user + used.system) / 1_000;
    };
    watch.frozenMs(0);

    t.is(watch.frozenMs(120), 0);
    while (usedMs() < 300);
    t.is(watch.frozenMs(370), 0);
    t.true(watch.frozenMs(60_000) > 59_000);
  },
);

test.serial('the periodic check stops once all timers have fired or been canceled', async (t) => {
  const timer = systemClock.setTimer(60_000, () => {});
  await sleep(systemClock, 1);
  t.is(freezes.waits, 1);

  timer[Symbol.dispose]();
  timer[Symbol.dispose]();

  t.is(freezes.waits, 0);
});
