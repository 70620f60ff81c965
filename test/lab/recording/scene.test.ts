/**
 * Tests `Projector`, which computes the scene (the state of the cluster at one moment) from the
 * events of a dashboard recording.
 */
import test from 'ava';
import type {
  FaultEvent,
  MessageEvent,
  RecordedEvent,
} from '../../../src/lab/recording/recording.ts';
import { Projector } from '../../../src/lab/recording/scene.ts';

const message = { kind: 'message', from: 'n1', to: 'n2', type: 'Heartbeat', text: '' } as const;
const heartbeat: MessageEvent = { ...message, until: 100 };
const cut: FaultEvent = {
  kind: 'fault',
  fault: 'cut 1',
  text: 'n1 is cut off from n2',
  nodes: [],
  links: [
    ['n1', 'n2'],
    ['n2', 'n1'],
  ],
  isCut: true,
  isOver: false,
};

function typesAt(projector: Projector, at: number): string[] {
  return projector.sceneAt(at).messages.map(({ from, to }) => `${from}>${to}`);
}

test('a message is visible from the time it is sent until it arrives', (t) => {
  const projector = new Projector([{ at: 10, ...heartbeat }]);

  t.deepEqual(
    [9, 10, 99, 100].map((at) => typesAt(projector, at).length),
    [0, 1, 1, 0],
  );
});

test('a partition removes the messages in flight on its links, and no others', (t) => {
  const projector = new Projector([
    { at: 10, ...heartbeat },
    { at: 10, ...heartbeat, to: 'n3' },
    { at: 50, ...cut },
    { at: 60, ...cut, isOver: true },
  ]);

  t.deepEqual(typesAt(projector, 49), ['n1>n2', 'n1>n3']);
  t.deepEqual(typesAt(projector, 50), ['n1>n3']);
  t.deepEqual(typesAt(projector, 60), ['n1>n3']);
});

test('seeking to any moment of a long recording gives the right state, even after earlier events are trimmed', (t) => {
  const events = Array.from(
    { length: 5_000 },
    (_, at): RecordedEvent => ({ at, kind: 'pace', hopMs: at }),
  );
  const projector = new Projector(events);

  const seen = [4_999, 0, 1_023, 1_024, 3_000].map((at) => projector.sceneAt(at).hopMs);
  const rest = new Projector(projector.eventsFrom(3_000));

  t.deepEqual(seen, [4_999, 0, 1_023, 1_024, 3_000]);
  t.is(rest.sceneAt(3_000).hopMs, 3_000);
  t.is(rest.sceneAt(4_000).hopMs, 4_000);
});
