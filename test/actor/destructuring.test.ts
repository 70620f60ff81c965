/**
 * Tests that the methods of `ActorContext` work without `this`. The test uses a guest (an actor in
 * a thread that the supervisor did not start), whose context is the same as any other actor's.
 */
import test from 'ava';
import { actorRef, messageActor, openGuest, Supervisor } from '../../src/actor/index.ts';
import { callDestructured, membersOf } from '../support/destructuring.ts';

test('every method of an actor context can be destructured', async (t) => {
  await using supervisor = new Supervisor();
  await using peer = await openGuest(
    supervisor.openPort([]),
    messageActor(() => ({ ping() {} })),
  );
  const { id } = peer.context;
  await using guest = await openGuest(supervisor.openPort([id]));
  const message = [actorRef(id), { kind: 'ping' }];

  await callDestructured(t, guest.context, membersOf('balsa/actor ActorContext'), {
    tell: message,
    ask: message,
    link: [id],
    peers: [],
    monitor: [id, () => {}],
    wake: [],
    exit: [],
  });
});
