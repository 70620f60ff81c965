/**
 * Provides test cases for the virtual timers, dates and random numbers that simulated code sees.
 * They are run with and without fake timers, under several test runners.
 */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import crypto from 'node:crypto';
import { once } from 'node:events';
import { performance as importedPerformance } from 'node:perf_hooks';
import { Readable } from 'node:stream';
import timers from 'node:timers';
import promises from 'node:timers/promises';
import { promisify } from 'node:util';
import { throwLater } from '../../../../src/base/time/clock.ts';
import { hourMs, SmallWorld, simulated, startMs } from './small-world.ts';

export { SmallWorld, simulated };

const sleep = (delayMs: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, delayMs));

/** Compares as JSON, because under Jest, arrays from different realms are not deeply equal. */
const same = (actual: unknown, expected: unknown): void =>
  assert.equal(JSON.stringify(actual), JSON.stringify(expected));

/** Cases whose whole body is simulated. */
const bodies: Record<string, (world: SmallWorld) => unknown> = {
  async 'every timer API waits in virtual time'() {
    const ways = [
      () => sleep(hourMs),
      () => new Promise((resolve) => timers.setTimeout(resolve, hourMs)),
      () => promises.setTimeout(hourMs),
      () => promises.scheduler.wait(hourMs),
      () => promisify(setTimeout)(hourMs),
      () => once(AbortSignal.timeout(hourMs), 'abort'),
      async () => {
        for await (const _ of promises.setInterval(hourMs)) break;
      },
    ];
    for (const way of ways) await way();
    assert.equal(performance.now(), ways.length * hourMs);
  },

  async 'every clock API returns virtual time'() {
    const before = process.hrtime();
    await sleep(1_500);
    const date = new Date();
    same([Date.now(), date.getTime()], [startMs + 1_500, startMs + 1_500]);
    assert.equal(Date(), new Date(startMs + 1_500).toString());
    same([performance.now(), importedPerformance.now(), process.uptime()], [1_500, 1_500, 1.5]);
    same([...process.hrtime(), ...process.hrtime(before)], [1, 5e8, 1, 5e8]);
    assert.equal(process.hrtime.bigint(), 1_500_000_000n);
  },

  async 'every function of Temporal.Now follows the same clock as Date'() {
    await sleep(1_500);
    const { Now } = Temporal;
    assert.ok(Now.instant() instanceof Temporal.Instant);
    assert.equal(Now.instant().epochMilliseconds, startMs + 1_500);
    for (const zone of [undefined, 'Asia/Kathmandu']) {
      const zoned = Now.instant().toZonedDateTimeISO(zone ?? Now.timeZoneId());
      same(Now.zonedDateTimeISO(zone), zoned);
      same(Now.plainDateTimeISO(zone), zoned.toPlainDateTime());
      same(Now.plainDateISO(zone), zoned.toPlainDate());
      same(Now.plainTimeISO(zone), zoned.toPlainTime());
    }
    assert.throws(() => Now.plainDateISO('nowhere'), { name: 'RangeError' });
    assert.throws(() => Now.plainDateISO(null as never), { name: 'TypeError' });
  },

  'Date and its subclasses behave normally inside a simulation'() {
    class Deadline extends Date {
      isDue = (): boolean => this.getTime() <= Date.now();
    }
    assert.ok(new Deadline().isDue() && new Deadline() instanceof Date);
    assert.equal(new Deadline().getTime(), startMs);
    assert.ok(Number.isNaN(new Date(undefined as never).getTime()));
    same([new Date(0), Date.UTC(1970, 0), Date.name.endsWith('Date')], [new Date(0), 0, true]);
  },

  async 'ticks, microtasks, immediates and timeouts keep their order'() {
    const order: string[] = [];
    setTimeout((word) => order.push(word), 0, 'timeout');
    setImmediate((word) => order.push(word), 'immediate');
    process.nextTick((word: string) => order.push(word), 'tick');
    queueMicrotask(() => order.push('microtask'));
    await promises.setImmediate();
    await promises.scheduler.yield();
    assert.equal(performance.now(), 0);
    await sleep(1);
    same(
      [...order.slice(0, 2).sort(), ...order.slice(2)],
      ['microtask', 'tick', 'immediate', 'timeout'],
    );
  },

  async 'virtual time does not advance while a stream is flowing'() {
    const limit = setTimeout(() => assert.fail('time has passed'), 1);
    assert.equal((await Readable.from(Array(100).fill('x')).toArray()).length, 100);
    for (let count = 0; count < 100; count++) await new Promise((go) => process.nextTick(go));
    clearTimeout(limit);
  },

  async 'timer delays are coerced as in Node.js'() {
    for (const delay of [undefined, 0, -5, '7', 2.9]) await sleep(delay as number);
    assert.equal(performance.now(), 1 + 1 + 1 + 7 + 2);
    assert.throws(() => setTimeout('code' as never, 1), { code: 'ERR_INVALID_ARG_TYPE' });
  },

  async 'every way of clearing a timer removes it from the simulation'(world) {
    const never = (): void => assert.fail('it has fired');
    clearTimeout(setTimeout(never, 1));
    clearTimeout(Number(setTimeout(never, 1)));
    clearInterval(`${setInterval(never, 1)}`);
    clearImmediate(setImmediate(never));
    timers.clearTimeout(setInterval(never, 1));
    setTimeout(never, 1).close().refresh();
    setTimeout(never, 1)[Symbol.dispose]();
    setImmediate(never)[Symbol.dispose]();
    clearTimeout(undefined);
    assert.equal(world.timers.size, 0);
    await sleep(5);
  },

  async 'an interval repeats until it clears itself, and delays no other timer'(world) {
    const times: number[] = [];
    const interval = setInterval(() => {
      if (times.push(performance.now()) === 4) clearInterval(interval);
    }, 10);
    setTimeout(() => times.push(performance.now()), 11);
    await sleep(100);
    same([times, world.timers.size], [[10, 11, 20, 30], 0]);
  },

  async 'refresh() restarts a timeout before, while and after it fires'() {
    const times: number[] = [];
    const timeout = setTimeout(function (this: NodeJS.Timeout) {
      if (times.push(performance.now()) === 1) this.refresh();
    }, 10);
    await sleep(5);
    timeout.refresh();
    await sleep(95);
    timeout.refresh();
    await sleep(100);
    clearTimeout(timeout.refresh());
    await sleep(100);
    same(times, [15, 25, 110]);
  },

  'the simulation tracks ref() and unref() on timers'(world) {
    const made = [setTimeout(() => {}, 1), setImmediate(() => {})];
    const refs = (): boolean[] => [...world.timers].map(({ isRef }) => isRef());
    same(refs(), [true, true]);
    same([made.map((timer) => timer.unref().hasRef()), refs()].flat(), Array(4).fill(false));
    same([made.map((timer) => timer.ref().hasRef()), refs()].flat(), Array(4).fill(true));
    void promises.setTimeout(1, 0, { ref: false });
    same(refs(), [true, true, false]);
  },

  async 'an abort signal cancels only the wait that it was passed to'(world) {
    const other = promises.setTimeout(50, 'value');
    const signal = AbortSignal.timeout(10);
    await assert.rejects(promises.setTimeout(100, 0, { signal }), { name: 'AbortError' });
    await assert.rejects(promises.setImmediate(0, { signal }), { name: 'AbortError' });
    same([signal.reason.name, performance.now(), world.timers.size], ['TimeoutError', 10, 1]);
    assert.equal(await other, 'value');
  },

  async "a timer keeps the program's own AsyncLocalStorage"() {
    const storage = new AsyncLocalStorage<string>();
    const seen = [setTimeout, setImmediate].map((set, index) =>
      storage.run(`store ${index}`, () => new Promise((go) => set(() => go(storage.getStore())))),
    );
    same(await Promise.all(seen), ['store 0', 'store 1']);
    storage.disable();
  },
};

export const cases: Record<string, () => Promise<unknown>> = {
  ...Object.fromEntries(
    Object.entries(bodies).map(([title, body]) => {
      const run = async (world = new SmallWorld()): Promise<void> => {
        await world.run(() => body(world));
        assert.equal(world.failures.length, 0, String(world.failures));
      };
      return [title, () => run()];
    }),
  ),

  async 'random numbers depend only on the seed, even in concurrent simulations'() {
    const draw = async (): Promise<unknown[]> => {
      await sleep(Math.random() * 100);
      return [Math.random(), crypto.randomUUID(), crypto.webcrypto.randomUUID(), Date.now()];
    };
    const [a, b, c] = await Promise.all(['a', 'a', 'c'].map((s) => new SmallWorld(s).run(draw)));
    same(a, b);
    assert.ok(a?.every((value, index) => value !== c?.[index]));
    assert.match(String(a?.[1]), /^\w{8}-\w{4}-4\w{3}-[89ab]\w{3}-\w{12}$/);
  },

  async 'a version 7 UUID consists of the virtual time and seeded random digits'() {
    const draw = (): string => crypto.randomUUIDv7();
    const [a, b, c] = await Promise.all(['a', 'a', 'c'].map((s) => new SmallWorld(s).run(draw)));
    assert.ok(a === b && a !== c);
    // 0xe3c7a73400 is `startMs`.
    assert.match(String(a), /^00e3c7a7-3400-7\w{3}-[89ab]\w{3}-\w{12}$/);
  },

  async 'uncaught errors are reported to the simulation instead of the test runner'() {
    const world = new SmallWorld();
    const throwing = (word: string) => (): never => {
      throw word;
    };
    await world.run(async () => {
      process.nextTick(throwing('tick'));
      throwLater('listener');
      queueMicrotask(throwing('microtask'));
      void sleep(5).then(throwing('rejection'));
      await sleep(10);
    });
    same(world.failures.sort(), ['listener', 'microtask', 'rejection', 'tick']);
  },

  async 'the globals are restored after a simulation'() {
    const before = globals();
    await simulated(() => sleep(1));
    assert.deepEqual(globals(), before);
  },
};

/** Lists the globals that a simulation replaces, and whether each is an own property. */
export function globals(): unknown[] {
  const owners: [object, string[]][] = [
    [globalThis, ['Date', 'setTimeout', 'clearTimeout', 'setImmediate', 'queueMicrotask']],
    [process, ['nextTick', 'hrtime', 'uptime', 'emit']],
    [process.hrtime, ['bigint']],
    [Date, ['now']],
    [Date.prototype, ['constructor']],
    [Temporal.Now, ['instant', 'plainDateISO']],
    [performance, ['now']],
    [Math, ['random']],
    [crypto, ['randomUUID']],
    [promises, ['setTimeout']],
  ];
  return owners.flatMap(([owner, names]) =>
    names.map((name) => [name, Reflect.get(owner, name), Object.hasOwn(owner, name)]),
  );
}
