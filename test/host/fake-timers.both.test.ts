/**
 * Tests calls, timeouts, failover and `close` while a test's fake timers are installed, and after
 * they are removed. balsa uses real timers, but follows the time that a test skips if the fake
 * clock also advances automatically (`shouldAdvanceTime`). With `threads: 0`, the nodes run on the
 * test's thread.
 */

import { FakeTime } from '../../src/base/time/fake-time.ts';
import { createCluster } from '../../src/index.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../etcd/members.ts';
import { directoryOf } from '../support/directory.ts';
import { soak, test } from '../support/soak.ts';
import { runProgram } from './program.ts';

const etcd = etcdOfFile(quickEtcd);

for (const whose of ['node:test', 'Sinon']) {
  for (const when of ['before the import', 'after the first write']) {
    const fakes = `${whose} fake timers that are installed ${when}`;

    for (const threads of [0, 3]) {
      soak(`a cluster with threads: ${threads} works under ${fakes}`, async (t) => {
        const options = JSON.stringify({ threads, dataDir: directoryOf(t) });

        t.is(await runProgram('under-fakes', [whose, when, options]), 'done');
      });
    }

    soakWithEtcd(`a store on etcd works under ${fakes}`, async (t) => {
      t.is(await runProgram('under-fakes', [whose, when, urlOf(await etcd())]), 'done');
    });
  }
}

/** Imitates the fake clock of `shouldAdvanceTime`. Only `advance` moves it. */
class AdvancingClock implements Disposable {
  readonly attachedInterval = {};
  readonly #timers = new Set<{ dueMs: number; callback: () => void }>();
  #nowMs = 0;

  constructor() {
    Reflect.set(setTimeout, 'clock', this);
  }

  hrtime(): [number, number] {
    return [0, this.#nowMs * 1e6];
  }

  setTimeout(callback: () => void, delayMs: number): unknown {
    const timer = { dueMs: this.#nowMs + delayMs, callback };
    this.#timers.add(timer);
    return timer;
  }

  clearTimeout(timer: never): void {
    this.#timers.delete(timer);
  }

  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    for (;;) {
      const [next] = [...this.#timers].sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined || next.dueMs > endMs) break;
      this.#timers.delete(next);
      this.#nowMs = next.dueMs;
      next.callback();
    }
    this.#nowMs = endMs;
  }

  [Symbol.dispose](): void {
    Reflect.deleteProperty(setTimeout, 'clock');
  }
}

test.serial(
  'with threads: 0, a key expires once fake timers have skipped past its TTL, and not before',
  async (t) => {
    using clock = new AdvancingClock();
    await using cluster = await createCluster({ threads: 0 });
    await cluster.set('session', 'ann', { ttlMs: 600_000 });

    clock.advance(500_000);
    t.is(await cluster.get('session'), 'ann');
    // The nodes' loop now waits for a real tick, which does not occur while time is skipped.
    const asking = cluster.inspect('n1');
    clock.advance(101_000);
    t.is(await cluster.get('session'), undefined);
    await asking;
  },
);

test.serial(
  'a fake clock that only keeps up with real time is not treated as skipping time',
  (t) => {
    using clock = new AdvancingClock();
    const time = new FakeTime();
    let skippedMs = time.takeSkippedMs(0);

    for (let realMs = 1; realMs <= 1_000; realMs += 1) {
      if (realMs % 20 === 0) clock.advance(20);
      skippedMs += time.takeSkippedMs(realMs);
    }

    t.is(skippedMs, 0);
  },
);
