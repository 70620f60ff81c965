/**
 * Tests that `Space`, the shared memory that holds the actors' status, stays consistent when a
 * thread is killed in the middle of an update. Each client sets a flag there while it waits for a
 * response, so that the nodes know that they must stay active.
 */
import test from 'ava';
import { allocateSpace, Space } from '../../src/actor/space.ts';

const [node, killed, other] = [1, 2, 3];

for (const isWaiting of [true, false]) {
  test(`a client that is killed as it ${isWaiting ? 'starts' : 'stops'} waiting no longer counts as waiting, and other clients still do`, (t) => {
    const space = new Space(allocateSpace(4));
    const isAwaited = (): boolean => {
      // The first call consumes the notification of the change.
      space.isAwaited(node, []);
      return space.isAwaited(node, []);
    };
    space.setIncarnation(killed, 1);
    space.setWaiting(killed, !isWaiting);

    // The thread is terminated after the first atomic operation of `setWaiting`.
    Atomics.store(new Int32Array(space.buffers.waits), killed, Number(isWaiting));
    space.setIncarnation(killed, 0);

    t.false(isAwaited());
    space.setWaiting(other, true);
    t.true(isAwaited());
  });
}
