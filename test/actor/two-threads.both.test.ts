/**
 * Tests links, the message channels between actors, with actors in different threads under heavy
 * load. Frames travel through ring buffers in shared memory. They go either directly or, when the
 * link is routed for fault injection, through the supervisor. A "pitfall" is a numbered category of
 * bugs in docs/internals/mutation-tests.md.
 */
import { openGuest } from '../../src/actor/guest.ts';
import { envelopeBytes } from '../../src/actor/mailbox/envelope.ts';
import type { Lane } from '../../src/actor/mailbox/link.ts';
import { Supervisor } from '../../src/actor/supervisor/supervisor.ts';
import { soak, test } from '../support/soak.ts';
import { until } from '../support/until.ts';
import { pingKind } from './fixtures/kinds.ts';
import { eventOf, floodingWorker as worker } from './fixtures/waits.ts';

test.serial(
  'a flood in both directions through a small ring buffer arrives intact and in order @slow',
  async (t) => {
    await using supervisor = new Supervisor({ linkOptions: { bulkBytes: 2 ** 14 } });
    const [a, b] = await supervisor.startAll([
      { id: 'a', worker },
      { id: 'b', worker },
    ]);
    if (!a || !b) return t.fail();
    await supervisor.connect('a', 'b');

    await a.call('flood', [{ peer: b.actor, frames: 60_000, bodyBytesMax: 512 }]);
    await b.call('flood', [{ peer: a.actor, frames: 60_000, bodyBytesMax: 64 }]);

    t.true(await b.call('received', [60_000]));
    t.true(await a.call('received', [60_000]));
    const refused = supervisor.linkMemory('a', 'b')?.counters.refusedFull ?? 0;
    t.true(refused > 0, 'the ring was full at times, and that was counted');
  },
);

soak(
  'frames are neither lost nor reordered when a link switches between direct and routed delivery during a flood',
  async (t) => {
    await using supervisor = new Supervisor({ linkOptions: { bulkBytes: 2 ** 16 } });
    const [a, b] = await supervisor.startAll([
      { id: 'a', worker },
      { id: 'b', worker },
    ]);
    if (!a || !b) return t.fail();
    await supervisor.connect('a', 'b');
    const memory = supervisor.linkMemory('a', 'b');
    const held = holdRouted(supervisor);
    let routed = 0;
    // Every frame waits for the next turn, so that one sent straight afterwards would overtake it.
    supervisor.onTurn = () => {
      const refused = held.findIndex(
        ({ lane, bytes }) => !supervisor.linkTo('b')?.forward(lane, bytes),
      );
      routed += held.splice(0, refused < 0 ? held.length : refused).length;
      return held.length > 0;
    };
    const [rounds, framesPerRound] = [24, 2_000];

    for (let round = 1; round <= rounds; round += 1) {
      await a.call('flood', [{ peer: b.actor, frames: framesPerRound, bodyBytesMax: 256 }]);
      // Switch in the middle of the flood. The next flood starts in the mode in which this one
      // ended.
      memory?.setRouted(round % 2 === 1);
      t.true(await b.call('received', [round * framesPerRound]), `round ${round}`);
    }

    t.true(routed > 0);
    t.true(routed < rounds * framesPerRound);
    t.is(memory?.routedInFlight, 0);
  },
);

soak('no wakeup is lost in 10,000 ping-pong exchanges between two threads', async (t) => {
  await using supervisor = new Supervisor();
  const peer = await supervisor.start({ id: 'peer', worker });
  const rounds = 10_000;
  let round = 0;
  await new Promise<void>((resolve) => {
    void openGuest(supervisor.openPort(['peer']), (context) => {
      const ping = (): void => {
        context.link(peer.actor)?.send('bulk', pingKind, Buffer.alloc(8));
      };
      ping();
      return {
        turn() {
          const pongs = context.mailbox.drain(() => {
            round += 1;
            if (round === rounds) return resolve();
            // The peer is about to sleep. Vary the delay, so that the ping hits a different
            // instruction.
            for (let spin = 0; spin < (round * 37) % 2_000; spin += 1) Math.sqrt(spin);
            ping();
          });
          context.mailbox.release();
          return pongs > 0;
        },
      };
    });
  });

  t.is(round, rounds);
});

soak(
  'a routed frame is dropped as stale if its sender or receiver restarted while it was delayed (pitfall 41)',
  async (t) => {
    await using supervisor = new Supervisor({ backoff: { initialMs: 0 } });
    const [a, b] = await supervisor.startAll([
      { id: 'a', worker },
      { id: 'b', worker },
    ]);
    if (!a || !b) return t.fail();
    await supervisor.connect('a', 'b');
    const memory = supervisor.linkMemory('a', 'b');
    const held = holdRouted(supervisor);
    const expected = { stale: 0, frames: 0 };

    for (const victim of ['a', 'b', 'a', 'b']) {
      memory?.setRouted(true);
      await a.call('flood', [{ peer: b.actor, frames: 1, bodyBytesMax: 64 }]);
      await until(() => held.length === 1);
      const ready = eventOf(supervisor, 'ready', victim);
      await supervisor.crash(victim);
      await ready;
      memory?.setRouted(false);
      await a.call('flood', [{ peer: b.actor, frames: 1, bodyBytesMax: 64 }]);
      for (const { lane, bytes } of held.splice(0)) supervisor.linkTo('b')?.forward(lane, bytes);
      if (victim === 'b') Object.assign(expected, { stale: 0, frames: 0 });
      expected.stale += 1;
      expected.frames += 1;
      await until(async () => {
        const { mailbox } = await b.counters();
        return mailbox.stale + mailbox.frames >= expected.stale + expected.frames;
      });

      const { stale, frames } = (await b.counters()).mailbox;
      t.deepEqual({ stale, frames }, expected, `after the death of ${victim}`);
      t.is(memory?.routedInFlight, 0);
    }
  },
);

/** Collects the routed frames instead of forwarding them. */
function holdRouted(supervisor: Supervisor): { lane: Lane; bytes: Buffer }[] {
  const held: { lane: Lane; bytes: Buffer }[] = [];
  supervisor.onRouted = ({ lane, bytes, start, end }) => {
    const length = end - start + envelopeBytes;
    held.push({ lane, bytes: Buffer.copyBytesFrom(bytes, start - envelopeBytes, length) });
  };
  return held;
}
