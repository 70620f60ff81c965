/** Tests `EventHub`, the typed event emitter behind `on()`, `onAny()` and `once()`. */
import { getEventListeners } from 'node:events';
import test from 'ava';
import { EventHub } from '../../../src/base/runtime/events.ts';

type Event =
  | { readonly kind: 'node-started'; readonly node: string }
  | { readonly kind: 'leader-elected'; readonly node: string; readonly term: number };

const kinds = ['node-started', 'leader-elected'] as const;
const started: Event = { kind: 'node-started', node: 'n1' };
const elected = (term: number): Event => ({ kind: 'leader-elected', node: 'n1', term });

test('a listener receives only its kind of event, in order, until it is disposed', (t) => {
  const hub = new EventHub<Event>(kinds);
  const terms: number[] = [];
  const registration = hub.on('leader-elected', ({ term }) => terms.push(term));

  hub.emit(elected(1));
  hub.emit(started);
  hub.emit(elected(2));
  registration[Symbol.dispose]();
  registration[Symbol.dispose]();
  hub.emit(elected(3));

  t.deepEqual(terms, [1, 2]);
  t.is(hub.listenerCount, 0);
});

test('the same function can be registered twice, and each registration is disposed separately', (t) => {
  const hub = new EventHub<Event>(kinds);
  let received = 0;
  const listener = (): void => {
    received++;
  };
  const first = hub.on('node-started', listener);
  hub.on('node-started', listener);

  hub.emit(started);
  first[Symbol.dispose]();
  hub.emit(started);

  t.is(received, 3);
});

test('listeners for all events are called after the listeners for the specific kind', (t) => {
  const hub = new EventHub<Event>(kinds);
  const received: string[] = [];
  hub.onAny(({ kind }) => received.push(`any ${kind}`));
  hub.on('node-started', ({ node }) => received.push(node));

  hub.emit(started);
  hub.emit(elected(1));

  t.deepEqual(received, ['n1', 'any node-started', 'any leader-elected']);
});

test('a listener that is added or removed while an event is being emitted does not receive that event', (t) => {
  const hub = new EventHub<Event>(kinds);
  const received: string[] = [];
  hub.on('node-started', () => {
    received.push('first');
    second[Symbol.dispose]();
    hub.on('node-started', () => received.push('added'));
  });
  const second = hub.on('node-started', () => received.push('removed'));

  hub.emit(started);

  t.deepEqual(received, ['first']);
});

// This test is serial because the uncaught exception handler is shared by the whole process.
test.serial(
  'a listener that throws causes an uncaught exception, but emit() and the other listeners continue',
  async (t) => {
    const hub = new EventHub<Event>(kinds);
    const failure = new Error('a listener of a user');
    const handlers = process.listeners('uncaughtException');
    process.removeAllListeners('uncaughtException');
    const uncaught = new Promise((resolve) => process.once('uncaughtException', resolve));
    let received = 0;
    hub.on('node-started', () => {
      throw failure;
    });
    hub.on('node-started', () => received++);

    hub.emit(started);

    t.is(received, 1);
    t.is(await uncaught, failure);
    for (const handler of handlers) process.on('uncaughtException', handler);
  },
);

test('once() resolves to the next event that passes its filter, and then removes its listener', async (t) => {
  const hub = new EventHub<Event>(kinds);
  const waiting = hub.once('leader-elected', { when: ({ term }) => term > 1 });
  hub.emit(started);
  hub.emit(elected(1));
  t.is(hub.listenerCount, 1);

  hub.emit(elected(2));
  hub.emit(elected(3));

  t.deepEqual(await waiting, elected(2));
  t.is(hub.listenerCount, 0);
});

test("once() rejects with its signal's abort reason and removes its listeners", async (t) => {
  const hub = new EventHub<Event>(kinds);
  const controller = new AbortController();
  const waiting = hub.once('node-started', { signal: controller.signal });
  const reason = new Error('enough');

  controller.abort(reason);

  t.is(await t.throwsAsync(waiting), reason);
  t.is(hub.listenerCount, 0);
  t.is(getEventListeners(controller.signal, 'abort').length, 0);
  const late = hub.once('node-started', { signal: controller.signal });
  t.is(await t.throwsAsync(late), reason);
});

test('once() removes its abort listener from the signal when the event arrives', async (t) => {
  const hub = new EventHub<Event>(kinds);
  const { signal } = new AbortController();
  const waiting = hub.once('node-started', { signal });
  t.is(getEventListeners(signal, 'abort').length, 1);

  hub.emit(started);

  await waiting;
  t.is(getEventListeners(signal, 'abort').length, 0);
});

test('if the filter of once() throws, once() rejects with that error and removes its listener', async (t) => {
  const hub = new EventHub<Event>(kinds);
  const failure = new Error('in the filter');
  const waiting = hub.once('node-started', {
    when: () => {
      throw failure;
    },
  });

  hub.emit(started);

  t.is(await t.throwsAsync(waiting), failure);
  t.is(hub.listenerCount, 0);
});

test('close() rejects pending and later once() calls with its reason, and removes all listeners', async (t) => {
  const hub = new EventHub<Event>(kinds);
  const waiting = hub.once('node-started');
  hub.on('node-started', () => t.fail());
  const reason = new Error('over');

  hub.close(reason);
  hub.close(new Error('another'));
  hub.on('node-started', () => t.fail());
  hub.emit(started);

  t.is(await t.throwsAsync(waiting), reason);
  t.is(await t.throwsAsync(hub.once('node-started')), reason);
  t.is(hub.listenerCount, 0);
});

test('an unknown event kind, or an invalid listener, filter or signal, fails with RAFT_INVALID_OPTION', async (t) => {
  const hub = new EventHub<Event>(kinds);
  const refused = { code: 'RAFT_INVALID_OPTION' };
  const misspelt = 'leader-electd' as 'leader-elected';
  const missing = undefined as unknown as () => void;

  t.throws(() => hub.on(misspelt, () => {}), refused);
  t.throws(() => hub.on('leader-elected', missing), refused);
  t.throws(() => hub.onAny(missing), refused);
  await t.throwsAsync(hub.once(misspelt), refused);
  await t.throwsAsync(hub.once('leader-elected', { when: 1 as never }), refused);
  await t.throwsAsync(hub.once('leader-elected', { signal: {} as AbortSignal }), refused);
  t.is(hub.listenerCount, 0);
});
