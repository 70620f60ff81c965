/** Tests the limit on the responses that wait for a requester, when the handlers await. */
import test, { type ExecutionContext } from 'ava';
import { currentThreadHost } from '../../src/actor/host.ts';
import { messageActor } from '../../src/actor/messages/message-actor.ts';
import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import type { RaftError } from '../../src/base/errors.ts';
import { hangMs } from '../support/hang.ts';
import { obligingWorker as worker } from './fixtures/waits.ts';

/**
 * Sends `count` requests to an actor whose handlers all wait for the last one to start, and then
 * finish together. The actor runs in this thread, so no response is read meanwhile.
 */
async function throughBarrier(t: ExecutionContext, count: number, finish: (at: number) => unknown) {
  const supervisor = new Supervisor();
  t.teardown(() => supervisor[Symbol.asyncDispose]());
  const barrier = Promise.withResolvers<void>();
  let started = 0;
  const get = async ({ at }: { at: number }): Promise<unknown> => {
    started += 1;
    if (started === count) barrier.resolve();
    await barrier.promise;
    return finish(at);
  };
  const host = currentThreadHost(supervisor.loop, async () => messageActor(() => ({ get })));
  const { ref } = await supervisor.start({ id: 'a', worker, host });
  const ask = (_: unknown, at: number): Promise<string> =>
    supervisor.ask(ref, { kind: 'get', at }, { timeoutMs: hangMs }).then(
      () => 'answered',
      ({ code, details }: RaftError) => (code ? `${code} ${details.outcome}` : 'thrown'),
    );
  return await Promise.all(Array.from({ length: count }, ask));
}

const page = new Uint8Array(2 ** 20);

test.serial(
  'if the requester does not read, large responses beyond the limit are discarded, and small ones kept @slow',
  async (t) => {
    const outcomes = await throughBarrier(t, 202, (at) => {
      if (at === 200) throw new Error('x'.repeat(1_000));
      return at < 200 ? page : true;
    });

    // The ring buffer holds 3 pages, and 128 more can wait.
    const discarded = Array(70).fill('RAFT_OVERLOADED unknown');
    t.deepEqual(outcomes, [...Array(131).fill('answered'), ...discarded, 'answered']);
  },
);

test.serial('thousands of handlers with small responses can wait for each other', async (t) => {
  const outcomes = await throughBarrier(t, 2_000, (at) => at);

  t.deepEqual([...new Set(outcomes)], ['answered']);
});

test.serial(
  'a requester that keeps reading loses no response beyond the limit @slow',
  async (t) => {
    const supervisor = new Supervisor();
    t.teardown(() => supervisor[Symbol.asyncDispose]());
    const pages = new URL('./fixtures/pages.ts', import.meta.url);
    const { ref } = await supervisor.start({ id: 'a', worker: pages });
    const count = 200;
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    let read = 0;
    async function ask(): Promise<number> {
      const { length } = await supervisor.ask(ref, { kind: 'get', count }, { timeoutMs: hangMs });
      // Start slowly, so that the actor reaches the limit.
      if (++read <= 40) Atomics.wait(sleeper, 0, 0, 30);
      return length;
    }

    t.deepEqual(await Promise.all(Array.from({ length: count }, ask)), Array(count).fill(2 ** 20));
  },
);
