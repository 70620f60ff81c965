/**
 * Tests how `ask` (request and response) and `tell` (one-way message) fail: which parts of an error
 * reach the caller, and what happens to responses in a burst, at an exit and at a disconnection. An
 * error's outcome is `rejected` if the handler certainly did not run, and `unknown` otherwise. Most
 * actors run in the test's thread.
 *
 * Messages travel through ring buffers, which are bounded queues in shared memory. Responses that
 * do not fit wait in the actor's outbox. A control call invokes an actor's method over a
 * MessagePort instead.
 */
import test, { type ExecutionContext } from 'ava';
import type { ActorContext } from '../../src/actor/behavior.ts';
import { openGuest } from '../../src/actor/guest.ts';
import { currentThreadHost } from '../../src/actor/host.ts';
import { actorRef } from '../../src/actor/messages/message.ts';
import { messageActor } from '../../src/actor/messages/message-actor.ts';
import { Outbox } from '../../src/actor/messages/outbox.ts';
import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import { RaftError } from '../../src/base/errors.ts';
import { until } from '../support/until.ts';
import { Journal, perform, type Send } from './fixtures/party.ts';
import { deathOf, eventOf, obligingWorker as worker } from './fixtures/waits.ts';

const carelessWorker = new URL('./fixtures/careless-thread.ts', import.meta.url);

function supervise(t: ExecutionContext, bulkBytes = 2 ** 22): Supervisor {
  const supervisor = new Supervisor({ backoff: { initialMs: 0 }, linkOptions: { bulkBytes } });
  t.teardown(() => supervisor[Symbol.asyncDispose]());
  return supervisor;
}

/** Starts a child in this thread. */
function start(supervisor: Supervisor, id: string, ...actor: Parameters<typeof messageActor>) {
  const host = currentThreadHost(supervisor.loop, async () => messageActor(...actor));
  return supervisor.start({ id, worker, host });
}

/** The error with which an `ask` rejects if `run` is its handler. */
async function errorOf(t: ExecutionContext, run: () => unknown, bulkBytes?: number) {
  const supervisor = supervise(t, bulkBytes);
  const { ref } = await start(supervisor, 'a', () => ({ run }));
  return await t.throwsAsync<RaftError>(supervisor.ask(ref, { kind: 'run' }));
}

const throwing = (thrown: unknown) => (): never => {
  throw thrown;
};

const summaryOf = ({ code, details }: RaftError): string => `${code} ${details.outcome}`;

test.serial('an error arrives with its name, built-in class, code, cause and fields', async (t) => {
  const inner = Object.assign(new SyntaxError('inner', { cause: { row: 3 } }), { errno: -2 });
  const fields = { code: 11_000, status: 409, keys: new Set(['name']), missing: undefined };
  const thrown = Object.assign(new TypeError('taken', { cause: inner }), fields, { name: 'Own' });
  const supervisor = supervise(t);
  const run = throwing(thrown);
  const child = await start(supervisor, 'a', () => ({ run }), { control: { run } });

  for (const call of [() => supervisor.ask(child.ref, { kind: 'run' }), () => child.call('run')]) {
    const error = await t.throwsAsync(call, { instanceOf: TypeError, name: 'Own' });
    t.deepEqual({ ...error }, { ...fields, name: 'Own' });
    t.is(error.stack, thrown.stack);
    t.true(error.cause instanceof SyntaxError);
    t.like(error.cause, { message: 'inner', errno: -2, cause: { row: 3 } });
  }
});

test.serial(
  'an AggregateError arrives with the fields of its errors and with its circular references',
  async (t) => {
    const part = Object.assign(new Error('part'), { code: 'E_PART' });
    const thrown = new AggregateError([part, 'text'], 'all failed');
    part.cause = thrown;

    const error = await errorOf(t, throwing(thrown));

    t.true(error instanceof AggregateError);
    t.like(error.errors, [{ code: 'E_PART' }, 'text']);
    t.is(error.errors[0].cause, error);
  },
);

test.serial('an error loses only the values that cannot be cloned or read', async (t) => {
  const response = { status: 502, json() {}, headers: [Symbol('x'), 'kept'] };
  const thrown = Object.assign(new Error('bad gateway'), { response, retry() {}, tries: 2 });
  Object.defineProperty(thrown, 'broken', { get: throwing(new Error('getter')), enumerable: true });
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();

  const error = await errorOf(t, throwing(thrown));

  t.deepEqual(Object.keys(error), ['response', 'tries']);
  t.like(error.response, { status: 502, json: undefined, headers: [undefined, 'kept'] });
  t.regex((await errorOf(t, () => Promise.reject(proxy))).message, /cannot be read/);
});

test.serial('an error inside the data of another error keeps its code', async (t) => {
  const error = Object.assign(new Error('refused'), { code: 'E_PART' });
  const cause = { attempts: [{ error }] };

  const arrived = await errorOf(t, throwing(new Error('gave up', { cause })));

  t.is(arrived.cause.attempts[0].error.code, 'E_PART');
});

test.serial(
  'an error with a field that is nested too deeply for the main thread to decode arrives without that field @slow',
  async (t) => {
    const supervisor = supervise(t);
    const child = await supervisor.start({ id: 'a', worker: carelessWorker });
    const expected = { message: 'too deep', code: 'E_DEEP' };

    await t.throwsAsync(supervisor.ask(child.ref, { kind: 'throwDeep' }), expected);
    await t.throwsAsync(child.call('throwDeep', [], { timeoutMs: 10_000 }), expected);
  },
);

test.serial('a DOMException and a thrown object or string arrive as errors', async (t) => {
  const aborted = new DOMException('enough', 'AbortError');
  const object = { message: 'not found', status: 404 };

  t.like(await errorOf(t, throwing(aborted)), { name: 'AbortError', message: 'enough', code: 20 });
  t.like(await errorOf(t, throwing(object)), object);
  t.like(await errorOf(t, throwing('text')), { name: 'Error', message: 'text' });
});

test.serial(
  "when a handler rethrows an error with the outcome 'rejected', its caller gets the outcome 'unknown'",
  async (t) => {
    const details = { outcome: 'rejected', nodeId: 'n2' } as const;

    const error = await errorOf(t, throwing(new RaftError('RAFT_OVERLOADED', 'full', { details })));

    t.deepEqual(error.details, { outcome: 'unknown', nodeId: 'n2' });
    t.false(error.retryable);
    await t.throwsAsync(error.settle(), { message: /cannot determine/ });
  },
);

test.serial(
  "a failed control call has the outcome 'rejected' only if its method did not run",
  async (t) => {
    const thrown = new RaftError('RAFT_OVERLOADED', 'full', { details: { outcome: 'rejected' } });
    const control = { run: throwing(thrown) };
    const child = await start(supervise(t), 'a', () => ({}), { control });

    t.is(await child.call('run').catch(summaryOf), 'RAFT_OVERLOADED unknown');
    t.is(await child.call('walk').catch(summaryOf), 'RAFT_CONTROL_FAILED rejected');
    t.is(thrown.details.outcome, 'rejected');
  },
);

test.serial(
  'an oversized error arrives as RAFT_VALUE_TOO_LARGE with the start of its message',
  async (t) => {
    const thrown = Object.assign(new Error(`cannot parse ${'x'.repeat(1_200_000)}`), {
      code: 'BAD',
    });

    const error = await errorOf(t, throwing(thrown));

    t.is(summaryOf(error), 'RAFT_VALUE_TOO_LARGE unknown');
    t.regex(error.message, /too large to send back \(cannot parse x{187}…\)/);
    t.like(error.cause, { code: 'BAD' });
  },
);

test.serial(
  'the caller is told about an oversized or uncloneable response, even if the ring buffer has the minimum size',
  async (t) => {
    const large = 'x'.repeat(300);
    const cases = [
      [() => large, 'RAFT_VALUE_TOO_LARGE unknown'],
      [throwing(new Error(large)), 'RAFT_VALUE_TOO_LARGE unknown'],
      [() => errorOf, 'RAFT_VALUE_NOT_CLONEABLE unknown'],
    ] as const;

    for (const [run, expected] of cases) t.is(summaryOf(await errorOf(t, run, 2 ** 8)), expected);
  },
);

test.serial(
  'a message that cannot be decoded rejects its ask and harms neither actor',
  async (t) => {
    // V8 serializes this value without an error, but then fails to deserialize it.
    const value = new WebAssembly.Module(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0));
    const supervisor = supervise(t);
    const child = await start(supervisor, 'a', () => ({ get: () => ({ value }), ping: () => 1 }));
    const failure = (message: object) => supervisor.ask(child.ref, message).catch(summaryOf);

    t.is(await failure({ kind: 'ping', value }), 'RAFT_VALUE_NOT_CLONEABLE rejected');
    t.is(await failure({ kind: 'get' }), 'RAFT_VALUE_NOT_CLONEABLE unknown');
    t.is(await supervisor.ask(child.ref, { kind: 'ping' }), 1);
    t.is(child.incarnation, 1);
  },
);

test.serial(
  "a control call with an uncloneable argument has the outcome 'rejected', and with an uncloneable result 'unknown'",
  async (t) => {
    const child = await start(supervise(t), 'a', () => ({}), { control: { get: () => errorOf } });

    t.is(await child.call('get', [errorOf]).catch(summaryOf), 'RAFT_VALUE_NOT_CLONEABLE rejected');
    t.is(await child.call('get').catch(summaryOf), 'RAFT_VALUE_NOT_CLONEABLE unknown');
  },
);

test.serial(
  'two actors that flood each other with asks receive every response @slow',
  async (t) => {
    // The requests just fit into the ring, and their responses are twenty times its size.
    const count = 5_000;
    const supervisor = supervise(t, 2 ** 19);
    const row = ({ at }): string => `${at}`.padEnd(2_000);
    const guest = await openGuest(
      supervisor.openPort([]),
      messageActor(() => ({ row })),
    );
    supervisor.messenger.onReceive(({ message, answer }) => answer(row(message)));
    const flood = ({ ask }, actor: number): Promise<boolean>[] =>
      Array.from({ length: count }, async (_, at) => {
        return (
          (await ask(actorRef(actor), { kind: 'row', at }, { timeoutMs: 60_000 })) === row({ at })
        );
      });

    const all = await Promise.all([
      ...flood(supervisor, guest.context.id),
      ...flood(guest.context, 0),
    ]);

    t.is(all.filter(Boolean).length, 2 * count);
  },
);

test.serial(
  'once the outbox is full of unsent responses, further asks fail with RAFT_OVERLOADED without running @slow',
  async (t) => {
    const supervisor = supervise(t);
    const bytes = new Uint8Array(2 ** 20);
    let runs = 0;
    const get = (): Uint8Array => {
      runs += 1;
      return bytes;
    };
    const { ref } = await start(supervisor, 'a', () => ({ get }));
    const ask = () =>
      supervisor.ask(ref, { kind: 'get' }, { timeoutMs: 60_000 }).then(() => 'answer', summaryOf);

    // The backlog holds 128 of these responses.
    const results = await Promise.all(Array.from({ length: 200 }, ask));

    t.deepEqual([...new Set(results)], ['answer', 'RAFT_OVERLOADED rejected']);
    t.is(results.filter((result) => result === 'answer').length, runs);
    t.is(await ask(), 'answer');
  },
);

for (const timing of ['sync', 'microtask'] as const) {
  test.serial(
    `an error in a tell handler crashes the actor even if its thread catches uncaught errors (${timing})`,
    async (t) => {
      const supervisor = supervise(t);
      const journal = new Journal();
      const worker = new URL('./fixtures/party-thread.ts', import.meta.url);
      const { actor } = await supervisor.start({
        id: 'a',
        worker,
        data: journal.memory,
        restart: 'temporary',
      });
      const death = deathOf(supervisor, 'a');
      const send = (fields: Partial<Send>) =>
        perform(supervisor, actor, { timing, request: 0, response: 0, ...fields } as Send);

      await send({ serial: 1, method: 'tell', act: 'throw' });

      t.is(await send({ serial: 2, method: 'ask', act: 'return' }), 'RAFT_NODE_DOWN unknown');
      t.is(journal.of(2).runs, 0, 'the next message does not see the half-changed state');
      t.like(await death, { reason: 'error', error: { name: 'RangeError', message: '1' } });
    },
  );
}

test.serial(
  'an actor is terminated if its linkAttached, linkDetached, peerDown or monitor callback throws or rejects',
  async (t) => {
    const error = new Error('by design');
    for (const name of ['linkAttached', 'peerDown', 'monitor', 'linkDetached']) {
      for (const fail of [throwing(error), () => Promise.reject(error)]) {
        const supervisor = supervise(t);
        const { ref } = await start(supervisor, 'b', () => ({}));
        const handlers = ({ monitor }: ActorContext) => {
          if (name === 'monitor') monitor(ref, fail);
          return {};
        };
        await start(supervisor, 'a', handlers, { [name]: fail });
        const death = deathOf(supervisor, 'a');

        await supervisor.connect('a', 'b');
        await supervisor.stop('b');
        await supervisor.disconnect('a', 'b');

        t.like(await death, { reason: 'error', error: { message: 'by design' } }, name);
      }
    }
  },
);

test.serial(
  "if close() rejects after exit(), the actor's death is reported with that error @slow",
  async (t) => {
    const supervisor = supervise(t);
    const close = () => Promise.reject(new Error('cannot close'));
    const children = [
      await supervisor.start({ id: 'a', worker: carelessWorker, restart: 'temporary' }),
      await start(supervisor, 'b', ({ exit }) => ({ exit: () => exit() }), { close }),
    ];

    for (const { id, ref } of children) {
      const death = deathOf(supervisor, id);
      supervisor.tell(ref, { kind: 'exit' });
      t.like(await death, { reason: 'error', error: { message: 'cannot close' } });
    }
  },
);

test.serial(
  'an actor factory that throws makes start() reject with RAFT_WORKER_FAILED and its message',
  async (t) => {
    const starting = start(supervise(t), 'a', throwing(new Error('no config')));

    await t.throwsAsync(starting, { code: 'RAFT_WORKER_FAILED', message: /no config/ });
  },
);

test.serial('an actor that exits after a burst first sends all its responses', async (t) => {
  const supervisor = supervise(t, 2 ** 13);
  const { ref } = await start(supervisor, 'a', ({ exit }) => ({
    get: () => 'x'.repeat(2_000),
    exit: () => exit(),
  }));
  const death = deathOf(supervisor, 'a');
  const ask = (kind: string) => supervisor.ask(ref, { kind }).then(() => 'answer', summaryOf);

  const results = await Promise.all([...Array(40).fill('get'), 'exit'].map(ask));

  t.deepEqual([...new Set(results)], ['answer']);
  t.like(await death, { reason: 'normal' });
});

test.serial(
  'the outbox holds at most 65,536 rejections for a requester that never reads, and drops the rest',
  (t) => {
    const link = { begin: () => false, refusal: 'full' };
    const outbox = new Outbox(() => link);
    const to = { peer: 1, incarnation: 1, correlationId: 1 };

    for (let count = 0; count < 70_000; count += 1) outbox.refuse(to);
    t.like(outbox, { waiting: 65_536, dropped: 70_000 - 65_536 });

    link.refusal = 'dead';
    outbox.flush();
    link.refusal = 'full';
    outbox.refuse(to);
    t.is(outbox.waiting, 1);
  },
);

test.serial(
  'a handler that calls exit() still responds, and no later message is handled @slow',
  async (t) => {
    const supervisor = supervise(t);
    const { ref } = await supervisor.start({ id: 'a', worker, restart: 'temporary' });
    const asks = [{ kind: 'add', by: 1 }, { kind: 'exit' }, { kind: 'read' }].map((message) =>
      supervisor.ask(ref, message).catch(summaryOf),
    );

    // The responses stay unread until the actor is dead.
    supervisor.mailbox.hold(ref.actor);

    t.deepEqual(await Promise.all(asks), [1, undefined, 'RAFT_NODE_DOWN unknown']);
  },
);

test.serial(
  'a response that an actor sent before it crashed is delivered if the caller reads it before learning of the crash',
  async (t) => {
    const supervisor = supervise(t);
    const { ref } = await start(supervisor, 'a', () => ({
      get() {
        process.nextTick(() => supervisor.crash('a'));
        supervisor.mailbox.hold(ref.actor);
        process.nextTick(() => supervisor.mailbox.unhold(ref.actor));
        return 'last';
      },
    }));

    t.is(await supervisor.ask(ref, { kind: 'get' }), 'last');
  },
);

test.serial(
  'the response of a handler that finishes after its actor crashed is dropped',
  async (t) => {
    const supervisor = supervise(t);
    const contexts: ActorContext[] = [];
    let finish: ((value: string) => void) | undefined;
    const { ref } = await start(supervisor, 'a', (context) => {
      contexts.push(context);
      const wait = () =>
        new Promise((resolve) => {
          finish = resolve;
        });
      return { wait, echo: ({ value }) => value };
    });
    const waiting = supervisor.ask(ref, { kind: 'wait' }).catch(summaryOf);
    await until(() => finish);
    const ready = eventOf(supervisor, 'ready', 'a');
    await supervisor.crash('a');
    await ready;
    t.is(await supervisor.ask(ref, { kind: 'echo', value: 1 }), 1);

    finish('late');

    t.is(await waiting, 'RAFT_NODE_DOWN unknown');
    t.is(await supervisor.ask(ref, { kind: 'echo', value: 2 }), 2);
    t.is(contexts[0].messenger.counters.answersDropped, 1);
  },
);

test.serial('disconnect() rejects the pending asks with RAFT_NODE_DOWN', async (t) => {
  const supervisor = supervise(t);
  const { ref } = await start(supervisor, 'a', () => ({ never: () => new Promise(() => {}) }));
  const { context } = await openGuest(supervisor.openPort(['a']));
  const asked = context.ask(ref, { kind: 'never' }).catch(summaryOf);

  await supervisor.disconnect('a', context.id);

  t.is(await asked, 'RAFT_NODE_DOWN unknown');
});

test.serial(
  "disposing a supervisor fails pending asks with the outcome 'unknown', and later ones with 'rejected'",
  async (t) => {
    const supervisor = supervise(t);
    const { ref } = await start(supervisor, 'a', () => ({ never: () => new Promise(() => {}) }));
    const ask = () => supervisor.ask(ref, { kind: 'never' }).catch(summaryOf);
    const before = ask();

    await supervisor[Symbol.asyncDispose]();

    t.deepEqual([await before, await ask()], ['RAFT_STOPPED unknown', 'RAFT_STOPPED rejected']);
  },
);

test.serial(
  "an ask addressed to an actor's name instead of its ActorRef, or to the sender itself, fails with an explanation",
  async (t) => {
    const { ask } = supervise(t);

    await t.throwsAsync(ask('a', { kind: 'x' }), { code: 'RAFT_UNKNOWN_NODE', message: /'ref'/ });
    await t.throwsAsync(ask(actorRef(0), { kind: 'x' }), { message: /to itself/ });
  },
);
