/**
 * Tests that open-loop clients, which keep calling at a given rate, recover from an outage of a real
 * host process. test/lab/sim/sharing.both.test.ts also checks how long that takes, in virtual time.
 */
import test from 'ava';
import { hangMs } from '../../support/hang.ts';
import { OpenLoop, workloads } from '../../support/open-loop.ts';
import { until } from '../../support/until.ts';
import { machineOf } from './puppet.ts';

/** One rate is below the client's longest retry delay, and the other above it. */
for (const gapMs of [20, 150]) {
  for (const signal of ['SIGCONT', 'SIGKILL'] as const) {
    test.serial(
      `clients that call every ${gapMs} ms recover when their frozen host gets ${signal}`,
      async (t) => {
        t.timeout(3 * hangMs);
        const machine = machineOf(t, { requestTimeoutMs: 1_000 });
        const host = await machine.fork();
        const store = await machine.open();
        const loops = Object.values(workloads).map(
          (workload, at) => new OpenLoop(workload(store, `calls/${at}/`), () => gapMs),
        );
        t.teardown(() => Promise.all(loops.map((loop) => loop.stop())));
        const succeededSince = ({ calls }: OpenLoop, sinceMs: number) =>
          calls.filter(({ startMs, endMs, error }) => startMs > sinceMs && endMs && !error).length;
        await until(() => loops.every((loop) => succeededSince(loop, 0) > 0));

        const frozenMs = performance.now();
        host.child.kill('SIGSTOP');
        await until(() =>
          loops.every(({ calls }) => calls.some((call) => call.error && call.startMs > frozenMs)),
        );
        host.child.kill(signal);
        const healedMs = performance.now();

        await t.notThrowsAsync(
          until(() => loops.every((loop) => succeededSince(loop, healedMs) >= 20)),
        );
      },
    );
  }
}
