/**
 * Tests the `Router`, which applies network faults in a live cluster. Frames on a faulty link take
 * a detour through the router, while those on other links go directly. The router can move to
 * another thread at any time, taking its state with it. The simulated `Network` serves as the
 * reference model.
 */
import test from 'ava';
import * as fc from 'fast-check';
import { envelopeBytes, sentMsOf } from '../../src/actor/mailbox/envelope.ts';
import { allocateLink } from '../../src/actor/mailbox/link.ts';
import { LinkWriter } from '../../src/actor/mailbox/link-writer.ts';
import { Links } from '../../src/actor/mailbox/links.ts';
import { Mailbox } from '../../src/actor/mailbox/mailbox.ts';
import { allocateSpace, ringReason, Space } from '../../src/actor/space.ts';
import { monotonicMs } from '../../src/base/time/thread-time.ts';
import { linksIn } from '../../src/network/coverage.ts';
import { Router } from '../../src/network/live/router.ts';
import { Network } from '../../src/network/network.ts';
import { checkRule } from '../../src/network/rule.ts';
import { anySteps, nodes } from './steps.ts';

const routerId = 4;
const actorOf = (id) => nodes.indexOf(id) + 1;
const ends = { nodes: new Set(nodes), clients: new Set() };

/** Three nodes and a router on real ring buffers, in one thread, with a manual clock. */
class Stage {
  nowMs = 0;
  space = new Space(allocateSpace(routerId + 1));
  options = {
    ...{ space: this.space, actor: routerId, seed: 1, nowMs: () => this.nowMs },
    ...{ kindOf: String, contentOf: () => undefined, onRuleChange: () => {} },
  };
  router = new Router(this.options);
  #mailboxes = [];
  #writers = new Map();

  constructor(bulkBytes = 2 ** 15) {
    const links = new Links({ controlBytes: 64, bulkBytes });
    for (const [a, b] of [
      [1, 4],
      [2, 4],
      [3, 4],
      [1, 2],
      [1, 3],
      [2, 3],
    ])
      links.connect(a, b);
    for (const id of nodes) {
      const actor = actorOf(id);
      const buffers = links.of(actor).map((link) => link.buffers);
      this.space.setIncarnation(actor, 1);
      const mailbox = new Mailbox(this.space, actor);
      for (const link of buffers) {
        const detour = this.#writers.get(`${actor}>${routerId}`);
        if (link.destination === actor) mailbox.attach(link);
        else
          this.#writers.set(
            `${actor}>${link.destination}`,
            new LinkWriter(this.space, link, detour),
          );
      }
      this.#mailboxes.push(mailbox);
      this.router.addEnd({ id, group: 'nodes', actor }, buffers);
    }
  }

  /** Recreates the router from its serialized state, as a move to another thread does. */
  move() {
    this.router = new Router(this.options, structuredClone(this.router.handOver()));
  }

  /** Returns whether the frame has taken the detour. */
  send({ source, destination }, number, bytes = 8) {
    const writer = this.#writers.get(`${actorOf(source)}>${actorOf(destination)}`);
    if (!writer.send('bulk', 1, Buffer.alloc(bytes), number)) throw new Error(writer.refusal);
    this.router.turn();
    return writer.isDetoured;
  }

  /** The numbers of the frames that each node finds. */
  receive() {
    this.router.turn();
    return this.#mailboxes.map((mailbox) => {
      const numbers = [];
      while (!mailbox.isEmpty) mailbox.drain((frame) => numbers.push(frame.correlationId));
      mailbox.release();
      return numbers;
    });
  }
}

/** Applies the same rule or partition change to the router and to the model. */
function change(step, targets, ids) {
  const { kind, effect, between, limit, links, mode, deliver } = step;
  const add = (fault) => ids.push(targets.map((target) => target.add(fault))[0]);
  if (kind === 'install') add(checkRule({ effect, between, limit }, ends));
  if (kind === 'cut') add({ mode, between: linksIn(ends).accept(links, 'links') });
  for (const target of targets) {
    if (kind === 'release') target.remove(ids[step.position], { deliver });
    if (kind === 'heal') target.heal({ deliver });
  }
}

test('a router that changes threads at random times delivers the same frames as the model, and handles only faulty links @slow', async (t) => {
  await fc.assert(
    fc.property(anySteps, fc.iterator(fc.boolean(), { minLength: Infinity }), (steps, moves) => {
      const [stage, model, ids] = [new Stage(), new Network({ nodes, seed: 1 }), []];
      for (const [number, step] of [...steps, { kind: 'heal' }].entries()) {
        const expected = nodes.map(() => []);
        if (step.kind === 'wait') stage.nowMs += step.ms;
        if (step.kind === 'submit') {
          const { link, bytes } = step;
          const isClean = model.isClean(link.source, link.destination);
          if (isClean) expected[actorOf(link.destination) - 1].push(number);
          else
            model.submit({ ...link, kind: '1', byteLength: bytes, payload: number }, stage.nowMs);
          t.is(stage.send(link, number, bytes), !isClean);
        }
        change(step, [stage.router, model], ids);
        if (moves.next().value) stage.move();

        for (const { frame, corruption } of model.due(stage.nowMs)) {
          if (corruption === undefined)
            expected[actorOf(frame.destination) - 1].push(frame.payload);
        }
        t.deepEqual(stage.receive(), expected);
        t.deepEqual(stage.router.totals(), model.totals());
        t.is(stage.router.held().length, model.held().length);
      }
    }),
  );
});

test("frames that do not fit in the receiver's buffer are delivered in order once it has space, even if the router changes threads", (t) => {
  const stage = new Stage(256);
  const sent = Array.from({ length: 20 }, (_, number) => number);
  stage.router.add(checkRule({ effect: { kind: 'delay', delay: 0 } }, ends));
  for (const number of sent) stage.send({ source: 'n1', destination: 'n2' }, number);
  stage.move();
  stage.space.takeReasons(routerId);

  const received = stage.receive()[1];
  t.true(received.length < sent.length);
  while (stage.space.takeReasons(routerId) & ringReason.reminder)
    received.push(...stage.receive()[1]);

  t.deepEqual(received, sent);
});

test('the send time recorded in a routed frame is accurate, and never earlier than the real one', (t) => {
  const space = new Space(allocateSpace(3));
  space.setIncarnation(2, 1);
  const writer = new LinkWriter(
    space,
    allocateLink(1, 2),
    new LinkWriter(space, allocateLink(1, 0)),
  );
  writer.memory.setRouted(true);

  const beforeMs = monotonicMs();
  writer.send('control', 1, Buffer.alloc(0));
  const afterMs = monotonicMs();

  const frame = writer.bytes.subarray(writer.offset - envelopeBytes);
  for (const ageMs of [0, 0.01, 1, 400, 600, 1023, 1025, 1e6])
    t.true(sentMsOf(frame, afterMs + ageMs) >= beforeMs);
  t.true(sentMsOf(frame, beforeMs + 400) < afterMs + 0.04);
});
