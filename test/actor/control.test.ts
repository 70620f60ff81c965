/**
 * Tests `ControlClient`, which calls an actor's methods over a MessagePort (its control channel).
 */
import { once } from 'node:events';
import { MessageChannel } from 'node:worker_threads';
import test from 'ava';
import { ControlClient, type ControlMethods, exposeControl } from '../../src/actor/control.ts';
import { stopped } from '../../src/actor/request-errors.ts';
import { RaftError } from '../../src/base/errors.ts';
import type { Clock } from '../../src/base/time/clock.ts';

interface Ends extends Disposable {
  readonly client: ControlClient;
  /** Closes the remote port, as the death of its thread would. */
  readonly kill: () => void;
}

function connect(methods: ControlMethods, clock?: Clock): Ends {
  const { port1, port2 } = new MessageChannel();
  const client = new ControlClient(port1, 'n1', clock);
  exposeControl(port2, methods);
  return { client, kill: () => port2.close(), [Symbol.dispose]: () => port2.close() };
}

const never = (): Promise<never> => new Promise(() => undefined);

test('call() resolves to the result of a synchronous or asynchronous remote method', async (t) => {
  using ends = connect({
    sum: (a: number, b: number) => a + b,
    later: async (value: unknown) => value,
  });

  t.is(await ends.client.call('sum', [1, 2]), 3);
  t.deepEqual(await ends.client.call('later', [new Map([[1, 2]])]), new Map([[1, 2]]));
});

test('an error thrown by the remote method arrives with its code, details and cause', async (t) => {
  using ends = connect({
    refuse: () => {
      throw new RaftError('RAFT_LOG_FULL', 'no room', {
        details: { nodeId: 'n1', outcome: 'rejected' },
        cause: new TypeError('why'),
      });
    },
  });

  const error = await t.throwsAsync<RaftError>(ends.client.call('refuse'));

  t.true(error instanceof RaftError);
  t.is(error?.code, 'RAFT_LOG_FULL');
  t.deepEqual(error?.details, { nodeId: 'n1', outcome: 'rejected' });
  t.is(error?.cause instanceof Error && error.cause.name, 'TypeError');
});

test('calling an unknown method or one inherited from Object is rejected', async (t) => {
  using ends = connect({});

  for (const name of ['nothing', 'toString', '__proto__']) {
    await t.throwsAsync(ends.client.call(name), { code: 'RAFT_CONTROL_FAILED' }, name);
  }
});

test('call() rejects with RAFT_VALUE_NOT_CLONEABLE if an argument or the result cannot be cloned', async (t) => {
  using ends = connect({ handler: () => () => 1, take: () => undefined });

  await t.throwsAsync(ends.client.call('take', [() => 1]), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
  await t.throwsAsync(ends.client.call('handler'), { code: 'RAFT_VALUE_NOT_CLONEABLE' });
});

test('when the remote port closes, pending and later calls reject with RAFT_NODE_DOWN', async (t) => {
  const ends = connect({ never });
  const waiting = ends.client.call('never');
  const rejected = t.throwsAsync<RaftError>(waiting, { code: 'RAFT_NODE_DOWN' });

  ends.kill();

  t.is((await rejected)?.details.outcome, 'unknown');
  await t.throwsAsync(ends.client.call('never'), { code: 'RAFT_NODE_DOWN' });
});

test('after close(), pending and later calls reject with the error passed to the first close()', async (t) => {
  using ends = connect({ never });
  const rejected = t.throwsAsync(ends.client.call('never'), { code: 'RAFT_STOPPED' });

  ends.client.close(stopped('n1'));
  ends.client.close(new RaftError('RAFT_NODE_DOWN', 'late'));

  await rejected;
  await t.throwsAsync(ends.client.call('never'), { code: 'RAFT_STOPPED' });
});

test('a call rejects with RAFT_TIMEOUT after timeoutMs, as measured by the injected clock', async (t) => {
  const timers: { delayMs: number; callback: () => void; isDisposed: boolean }[] = [];
  const clock: Clock = {
    nowMs: () => 0,
    setTimer(delayMs, callback) {
      const timer = { delayMs, callback, isDisposed: false };
      timers.push(timer);
      return {
        [Symbol.dispose]: () => {
          timer.isDisposed = true;
        },
      };
    },
  };
  using ends = connect({ never, now: () => 1 }, clock);

  await ends.client.call('now', [], { timeoutMs: 5 });
  t.like(timers, [{ delayMs: 5, isDisposed: true }], 'an answer takes the timer down');
  const waiting = ends.client.call('never', [], { timeoutMs: 7 });
  const rejected = t.throwsAsync<RaftError>(waiting, { code: 'RAFT_TIMEOUT' });
  timers[1]?.callback();

  t.is((await rejected)?.details.timeoutMs, 7);
});

test('an aborted call rejects with the reason of the signal', async (t) => {
  using ends = connect({ never });
  const controller = new AbortController();
  const waiting = ends.client.call('never', [], { signal: controller.signal });
  const rejected = t.throwsAsync(waiting, { message: 'enough' });

  controller.abort(new Error('enough'));

  await rejected;
  const late = ends.client.call('never', [], { signal: controller.signal });
  await t.throwsAsync(late, { message: 'enough' });
});

test('with 1,024 calls pending, another call fails with RAFT_OVERLOADED, unless its isUpdate option exempts it', async (t) => {
  using ends = connect({ never, now: () => 1 });
  const waiting = Array.from({ length: 1_024 }, () => ends.client.call('never'));

  await t.throwsAsync(ends.client.call('never'), { code: 'RAFT_OVERLOADED' });
  t.is(await ends.client.call('now', [], { isUpdate: true }), 1);
  ends.client.close(stopped('n1'));

  const settled = await Promise.allSettled(waiting);
  t.true(settled.every(({ status }) => status === 'rejected'));
});

test('the port keeps the process alive only while a call is pending, and close() closes it', async (t) => {
  const { port1, port2 } = new MessageChannel();
  const client = new ControlClient(port1, 'n1');
  const closed = once(port2, 'close');
  port2.ref();

  const hasRef = (): boolean => (port1 as unknown as { hasRef(): boolean }).hasRef();
  t.false(hasRef());
  exposeControl(port2, { now: () => 1 });
  const call = client.call('now');
  t.true(hasRef());
  await call;
  t.false(hasRef());
  client.close(stopped('n1'));

  await t.notThrowsAsync(closed);
});
