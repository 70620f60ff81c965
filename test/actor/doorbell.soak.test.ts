/**
 * Tests that an actor `Loop` never loses a wakeup. Senders wake a sleeping loop by ringing its
 * doorbell, a word in shared memory. The test uses real threads, because only they can ring between
 * any two instructions of the loop.
 */
import { Worker } from 'node:worker_threads';
import test from 'ava';
import { Loop } from '../../src/actor/loop.ts';
import { allocateLink } from '../../src/actor/mailbox/link.ts';
import { Mailbox } from '../../src/actor/mailbox/mailbox.ts';
import { livingSpace, received } from './fixtures/one-thread.ts';

const senders = [3, 4];
const rounds = 10_000;

// A round finishes only when the loop has read all of its frames, so a lost wakeup hangs the test.
for (const canBlock of [false, true]) {
  test.serial(
    `a loop loses no wakeup when two threads send to its actors concurrently (canBlock: ${canBlock})`,
    async (t) => {
      const space = livingSpace();
      const loop = new Loop(space, 0, { canBlock });
      const mailboxes = [0, 1, 2].map((id) => new Mailbox(space, id));
      const roundsDone = new Int32Array(new SharedArrayBuffer(4));
      for (const sender of senders) {
        const links = mailboxes.map(({ owner }) => allocateLink(sender, owner));
        for (const [id, link] of links.entries()) mailboxes[id]?.attach(link);
        const workerData = { buffers: space.buffers, links, roundsDone, step: sender };
        const worker = new Worker(new URL('fixtures/ringing.ts', import.meta.url), { workerData });
        t.teardown(() => void worker.terminate());
      }
      let frames = 0;

      await new Promise<void>((resolve, fail) => {
        for (const mailbox of mailboxes) {
          const turn = (): boolean => {
            frames += received(mailbox).length;
            if (frames === rounds * senders.length) resolve();
            else Atomics.store(roundsDone, 0, Math.floor(frames / senders.length));
            Atomics.notify(roundsDone, 0);
            return false;
          };
          t.teardown(loop.enter({ mailbox, turn, fail })[Symbol.dispose]);
        }
      });

      t.is(frames, rounds * senders.length);
    },
  );
}
