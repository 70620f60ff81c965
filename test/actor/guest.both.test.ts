/**
 * Tests guests: actors that join a supervisor with `openGuest()` from a thread that the supervisor
 * did not start.
 *
 * The thread passes a port from the supervisor's `openPort()`. A guest's peers are the actors that
 * it is linked to, which it can `ask` (request and response) and `tell` (one-way message). A
 * monitor is notified when an actor dies. An incarnation is one life of an actor between restarts.
 * A "pitfall" is a numbered category of bugs in docs/internals/mutation-tests.md.
 */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { GuestPort } from '../../src/actor/guest.ts';
import { openGuest } from '../../src/actor/guest.ts';
import { actorRef } from '../../src/actor/messages/message.ts';
import { messageActor } from '../../src/actor/messages/message-actor.ts';
import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import { type ErrorRecord, unpackError } from '../../src/base/errors.ts';
import { ManualClock } from '../client/manual-clock.ts';
import { soak, test } from '../support/soak.ts';
import { until } from '../support/until.ts';
import type { GuestOrder } from './fixtures/guest-thread.ts';
import { obligingRef } from './fixtures/obliging-protocol.ts';
import { deathOf, obligingWorker as worker } from './fixtures/waits.ts';

class GuestThread {
  readonly worker: Worker;
  /** The guest's actor. */
  readonly id: number;

  private constructor(worker: Worker, id: number) {
    this.worker = worker;
    this.id = id;
  }

  static async start(port: GuestPort): Promise<GuestThread> {
    const thread = new Worker(new URL('./fixtures/guest-thread.ts', import.meta.url), {
      workerData: { port },
    });
    const [{ value }] = await once(thread, 'message');
    return new GuestThread(thread, value);
  }

  async order(order: GuestOrder): Promise<unknown> {
    const responded = once(this.worker, 'message');
    this.worker.postMessage(order);
    const [{ value, error }] = (await responded) as [{ value?: unknown; error?: ErrorRecord }];
    if (error) throw unpackError(error);
    return value;
  }
}

test.serial("a guest on its supervisor's thread can use tell and ask", async (t) => {
  await using supervisor = new Supervisor();
  const { actor } = await supervisor.start({ id: 'a', worker });
  await using guest = await openGuest(supervisor.openPort(['a']));
  const ref = obligingRef(actor);

  t.true(guest.context.tell(ref, { kind: 'add', by: 2 }));
  t.is(await guest.context.ask(ref, { kind: 'add', by: 3 }), 5);
  t.deepEqual(guest.context.peers(), [actor]);
});

test.serial('a guest that reuses the id of a departed peer is not linked to itself', async (t) => {
  await using supervisor = new Supervisor();
  const first = await openGuest(supervisor.openPort([]));
  const { id } = first.context;
  const port = supervisor.openPort([id]);
  await first[Symbol.asyncDispose]();
  await until(() => supervisor.linkTo(id) === undefined);

  await using second = await openGuest(port);

  t.is(second.context.id, id);
  t.deepEqual(second.context.peers(), []);
  t.is(supervisor.linkMemory(id, id), undefined);
});

test.serial("a guest's requests time out according to the clock it was given", async (t) => {
  await using supervisor = new Supervisor();
  const { actor } = await supervisor.start({ id: 'a', worker });
  const clock = new ManualClock();
  await using guest = await openGuest(supervisor.openPort(['a']), undefined, { clock });

  const asked = guest.context.ask(
    obligingRef(actor),
    { kind: 'add', by: 1 },
    { timeoutMs: 60_000 },
  );
  clock.advance(60_001);

  await t.throwsAsync(asked, { code: 'RAFT_TIMEOUT' });
});

test.serial(
  "a guest's incarnation number is set before its peers are notified of the guest",
  async (t) => {
    await using supervisor = new Supervisor();
    const incarnations: number[] = [];
    // The event is emitted just before the two actors are notified.
    using _subscription = supervisor.subscribe((event) => {
      if (event.kind === 'connected')
        incarnations.push(supervisor.space.incarnation(event.actors[0]));
    });
    await supervisor.start({ id: 'a', worker });
    await using guest = await openGuest(supervisor.openPort(['a']));

    t.is(guest.context.peers().length, 1);
    t.deepEqual(incarnations, [1]);
  },
);

test.serial('a guest can be asked by its peers and by the supervisor', async (t) => {
  await using supervisor = new Supervisor();
  const { actor } = await supervisor.start({ id: 'a', worker });
  await using guest = await openGuest(
    supervisor.openPort(['a']),
    messageActor(() => ({ name: () => 'a guest' })),
  );
  const { id } = guest.context;
  // Once the peer has responded, it is known to have a link to the guest.
  await guest.context.ask(obligingRef(actor), { kind: 'add', by: 0 });

  t.is(await supervisor.ask(actorRef(id), { kind: 'name' }), 'a guest');
  const asked = supervisor.ask(obligingRef(actor), { kind: 'askPeer', peer: id, ask: 'name' });
  t.is(await asked, 'a guest');
});

test.serial(
  "messages between an actor and a guest in another thread bypass the supervisor's mailbox @slow",
  async (t) => {
    await using supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    const thread = await GuestThread.start(supervisor.openPort(['a']));

    t.is(await thread.order({ order: 'ask', actor, by: 4 }), 4);
    t.is(await thread.order({ order: 'ask', actor, by: 4 }), 8);
    t.is(supervisor.mailbox.counters.frames, 0);

    await thread.worker.terminate();
  },
);

test.serial(
  'closing a guest rejects its pending asks, unlinks it from its peers and frees its id for reuse',
  async (t) => {
    await using supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    const port = supervisor.openPort(['a']);
    const guest = await openGuest(port);
    const { id } = guest.context;
    const ref = obligingRef(actor);
    await guest.context.ask(ref, { kind: 'add', by: 1 });
    t.deepEqual(await supervisor.ask(ref, { kind: 'peers' }), [id]);
    const death = deathOf(supervisor, id);
    const asked = guest.context.ask(ref, { kind: 'never' });
    const rejected = t.throwsAsync(asked, { code: 'RAFT_STOPPED' });

    await Promise.all([guest.close(), guest.close()]);

    await rejected;
    t.is((await death).reason, 'normal');
    await until(() => supervisor.linkTo(id) === undefined);
    t.deepEqual(await supervisor.ask(ref, { kind: 'peers' }), []);
    t.is(supervisor.counters().guests, 0);
    t.is(supervisor.linkMemory(id, 'a'), undefined);
    await using second = await openGuest(port);
    t.is(second.context.id, id);
    t.is(second.context.incarnation, 2);
    t.is(await second.context.ask(ref, { kind: 'read' }), 1);
  },
);

test.serial(
  'the sudden death of a guest thread takes its links down and notifies its monitors',
  async (t) => {
    await using supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    const ref = obligingRef(actor);
    const thread = await GuestThread.start(supervisor.openPort(['a']));
    await thread.order({ order: 'ask', actor, by: 1 });
    await supervisor.ask(ref, { kind: 'watch', peer: thread.id });
    const death = deathOf(supervisor, thread.id);

    await thread.worker.terminate();

    t.is((await death).reason, 'crashed');
    t.is(supervisor.space.incarnation(thread.id), 0);
    await until(async () => (await supervisor.ask(ref, { kind: 'peers' })).length === 0);
    t.deepEqual(await supervisor.ask(ref, { kind: 'downs' }), [1]);
  },
);

test.serial(
  "a dead guest's id is not reused while a paused peer may still hold its links (pitfall 41) @slow",
  async (t) => {
    await using supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    const thread = await GuestThread.start(supervisor.openPort(['a']));
    await thread.order({ order: 'ask', actor, by: 1 });
    await supervisor.pause('a');
    const death = deathOf(supervisor, thread.id);
    await thread.worker.terminate();
    await death;

    t.not(supervisor.allocateActor(), thread.id, 'a has not heard of it yet');
    supervisor.resume('a');
    await until(() => supervisor.linkTo(thread.id) === undefined);

    t.is(supervisor.allocateActor(), thread.id);
  },
);

test.serial(
  'when an actor crashes, a pending ask from a guest in another thread rejects with RAFT_NODE_DOWN @slow',
  async (t) => {
    await using supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    const thread = await GuestThread.start(supervisor.openPort(['a']));
    const asked = thread.order({ order: 'ask-never', actor });
    const rejected = t.throwsAsync(asked, { code: 'RAFT_NODE_DOWN' });
    const ref = obligingRef(actor);
    await until(async () => (await supervisor.child('a').counters()).mailbox.frames === 1);
    t.is(await supervisor.ask(ref, { kind: 'read' }), 0);

    await supervisor.crash('a', { restart: false });

    await rejected;
    await thread.worker.terminate();
  },
);

test.serial('a guest can still ask a peer after that peer was restarted', async (t) => {
  await using supervisor = new Supervisor();
  const { actor } = await supervisor.start({ id: 'a', worker });
  await using guest = await openGuest(supervisor.openPort(['a']));

  await supervisor.restart('a');

  t.is(await guest.context.ask(obligingRef(actor), { kind: 'incarnation' }), 2);
});

test.serial(
  "disposing the supervisor rejects a guest's asks with RAFT_STOPPED and calls its close() once",
  async (t) => {
    const supervisor = new Supervisor();
    const { actor } = await supervisor.start({ id: 'a', worker });
    let closes = 0;
    const close = (): void => {
      closes += 1;
    };
    const guest = await openGuest(
      supervisor.openPort(['a']),
      messageActor(() => ({}), { close }),
    );
    const ref = obligingRef(actor);
    const rejected = t.throwsAsync(guest.context.ask(ref, { kind: 'never' }), {
      code: 'RAFT_STOPPED',
    });

    await supervisor[Symbol.asyncDispose]();

    await rejected;
    t.is(closes, 1);
    await t.throwsAsync(guest.context.ask(ref, { kind: 'read' }), { code: 'RAFT_STOPPED' });
    await guest.close();
    t.is(closes, 1);
  },
);

test.serial(
  "a guest's callbacks are called when a link is attached or detached, and when a peer dies",
  async (t) => {
    await using supervisor = new Supervisor({ backoff: { initialMs: 0 } });
    await supervisor.start({ id: 'a', worker });
    const received: string[] = [];
    await using guest = await openGuest(supervisor.openPort([]), () => ({
      turn: () => false,
      linkAttached: (peer) => received.push(`attached ${peer}`),
      linkDetached: (peer) => received.push(`detached ${peer}`),
      peerDown: ({ actor, incarnation, reason }) => {
        received.push(`down ${actor} ${incarnation} ${reason}`);
      },
    }));
    const { id } = guest.context;
    const { actor } = supervisor.child('a');

    await supervisor.connect(id, 'a');
    const link = guest.context.link(actor);
    await supervisor.crash('a', { restart: false });
    await supervisor.disconnect(id, 'a');

    t.deepEqual(received, [`attached ${actor}`, `down ${actor} 1 crashed`, `detached ${actor}`]);
    t.is(guest.context.link(actor), undefined);
    t.false(link?.send('bulk', 1, Buffer.alloc(0)));
  },
);

test.serial('an idle guest does not keep its thread alive', async (t) => {
  await using supervisor = new Supervisor();
  const { actor } = await supervisor.start({ id: 'a', worker });
  const thread = await GuestThread.start(supervisor.openPort(['a']));
  await thread.order({ order: 'ask', actor, by: 1 });
  const [exited, death] = [once(thread.worker, 'exit'), deathOf(supervisor, thread.id)];

  await thread.order({ order: 'idle' });

  t.deepEqual(await exited, [0]);
  t.is((await death).reason, 'crashed', 'it did not say good-bye');
});

test.serial(
  'openPort() uses up no actor id until openGuest() is called with the port',
  async (t) => {
    await using supervisor = new Supervisor({ actorsMax: 3 });
    const { actor } = await supervisor.start({ id: 'a', worker });

    const ports = Array.from({ length: 5_000 }, () => supervisor.openPort(['a']));
    const [port = t.fail(), last = port] = [ports[0], ports.at(-1)];

    await using guest = await openGuest(last);
    t.is(await guest.context.ask(obligingRef(actor), { kind: 'add', by: 3 }), 3);
    t.is(supervisor.counters().guests, 1);
    await t.throwsAsync(openGuest(port), { code: 'RAFT_OVERLOADED' });
  },
);

for (const order of ['exit', 'throw', 'idle', 'terminate'] as const) {
  soak(`a thread that exits by '${order}' releases its actor id`, async (t) => {
    await using supervisor = new Supervisor({ actorsMax: 2 });
    const port = supervisor.openPort([]);

    for (let round = 0; round < 3; round += 1) {
      const thread = await GuestThread.start(port);
      thread.worker.on('error', () => undefined);
      if (order === 'terminate') await thread.worker.terminate();
      else thread.worker.postMessage({ order });
      await until(() => supervisor.linkTo(thread.id) === undefined);
    }

    t.is(supervisor.allocateActor(), 1);
  });
}

test.serial(
  'a guest that crashes while handling a tell is reported as dead with its error',
  async (t) => {
    await using supervisor = new Supervisor();
    const thread = await GuestThread.start(supervisor.openPort([]));
    const thrown = once(thread.worker, 'error');
    const death = deathOf(supervisor, thread.id);

    supervisor.tell(actorRef(thread.id), { kind: 'misspelt' });

    t.like(await thrown, [{ code: 'RAFT_CONTROL_FAILED' }]);
    t.like(await death, { reason: 'error', error: { code: 'RAFT_CONTROL_FAILED' } });
  },
);

test.serial(
  'a thread that is terminated during openGuest() does not leave an actor id allocated',
  async (t) => {
    await using supervisor = new Supervisor({ actorsMax: 2 });
    const hasCalled = new Int32Array(new SharedArrayBuffer(4));
    const worker = new Worker(new URL('./fixtures/guest-call.ts', import.meta.url), {
      workerData: { port: supervisor.openPort([]), hasCalled },
    });
    // Block this thread, so that it sees the guest's request only while the guest's thread is
    // exiting.
    Atomics.wait(hasCalled, 0, 0);
    await worker.terminate();
    await until(() => supervisor.linkTo(1) === undefined);

    t.is(supervisor.allocateActor(), 1);
    t.is(supervisor.counters().guests, 0);
  },
);

test.serial(
  'openGuest() with the port of a stopped supervisor fails immediately with RAFT_STOPPED, in any thread',
  async (t) => {
    const supervisor = new Supervisor();
    await using _other = new Supervisor();
    const port = supervisor.openPort([]);
    await supervisor[Symbol.asyncDispose]();

    await t.throwsAsync(openGuest(port), { code: 'RAFT_STOPPED' });
    const elsewhere = await GuestThread.start(port).catch((error: unknown) => error);
    t.like(elsewhere, { code: 'RAFT_STOPPED' });
  },
);

soak(
  '400 guests can join and leave while their peer is paused, and the peer works after it resumes',
  async (t) => {
    const linkOptions = { controlBytes: 4096, bulkBytes: 4096 };
    await using supervisor = new Supervisor({ linkOptions, actorsMax: 512 });
    const { actor } = await supervisor.start({ id: 'a', worker });
    await supervisor.pause('a');

    // Each guest causes three updates for the peer, which in total exceeds the limit on pending
    // calls.
    const port = supervisor.openPort(['a']);
    const guests = await Promise.all(Array.from({ length: 400 }, () => openGuest(port)));
    await Promise.all(guests.map((guest) => guest.close()));
    await until(() => supervisor.counters().guests === 0);
    supervisor.resume('a');

    await until(() => supervisor.counters().links.length === 2);
    await using guest = await openGuest(supervisor.openPort(['a']));
    t.is(await guest.context.ask(obligingRef(actor), { kind: 'add', by: 3 }), 3);
  },
);
