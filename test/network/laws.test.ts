/**
 * Tests properties of the simulated network that must hold for any random sequence of frames, rules
 * and partitions, and tests that its random choices are reproducible. A rule injects a fault, such
 * as loss or delay, into the frames that it matches. A link is the one-way connection from one
 * endpoint (a node or client) to another. It is clean if nothing affects it and no frame is waiting
 * on it.
 */
import test from 'ava';
import * as fc from 'fast-check';
import type { Installed } from '../../src/network/installed.ts';
import { dropReasons, type Link, type TrafficCounters } from '../../src/network/link.ts';
import { Network } from '../../src/network/network.ts';
import { linksBetween } from '../../src/network/partition.ts';
import type { Effect } from '../../src/network/rule.ts';
import { anySteps, links, nodes, orderlySteps, type Step } from './steps.ts';
import { cleanLinks, frame, submit } from './traffic.ts';

interface Seen {
  readonly link: string;
  readonly payload: number;
  readonly isCopy: boolean;
}

/** Applies steps to a network, and records every frame that it delivers or drops. */
class Run {
  readonly delivered: Seen[] = [];
  readonly dropped: Seen[] = [];
  readonly trace: unknown[] = [];
  readonly network: Network<number>;
  nowMs = 0;
  #installed: Installed[] = [];
  #submitted = 0;

  constructor(seed = 1) {
    this.network = new Network<number>({
      nodes,
      seed,
      delayedFramesMax: 12,
      heldBytesMax: 600,
      onDrop: ({ source, destination, payload }, isCopy) => {
        this.dropped.push({ link: `${source}>${destination}`, payload, isCopy });
      },
    });
  }

  take(step: Step): void {
    const { network } = this;
    switch (step.kind) {
      case 'submit': {
        this.#submitted += 1;
        const { link, message: kind, bytes: byteLength } = step;
        const sent = frame(this.#submitted, { ...link, kind, byteLength });
        this.trace.push(submit(network, sent, this.nowMs));
        return;
      }
      case 'wait':
        this.nowMs += step.ms;
        this.#takeDue();
        return;
      case 'install': {
        const { effect, between, limit } = step;
        const kinds = effect.kind === 'hold' ? { kinds: ['heartbeat'] } : {};
        this.#installed.push(network.install({ effect, between, limit, ...kinds }));
        return;
      }
      case 'cut':
        this.#installed.push(network.partition(step.links, { mode: step.mode }));
        return;
      case 'release':
        this.#installed.splice(step.position, 1)[0]?.release({ deliver: step.deliver });
        return;
      case 'discard':
        network.discard(({ payload }) => payload % 3 === step.remainder);
        return;
      case 'heal':
        network.heal({ deliver: step.deliver });
    }
  }

  heal(): void {
    this.network.heal();
    this.#takeDue();
  }

  #takeDue(): void {
    const nextMs = this.network.nextDueMs();
    const deliveries = this.network.due(this.nowMs);
    this.trace.push(
      nextMs,
      deliveries.map(({ frame, dueMs }) => [frame.payload, dueMs]),
    );
    for (const { frame, isCopy } of deliveries) {
      const link = `${frame.source}>${frame.destination}`;
      this.delivered.push({ link, payload: frame.payload, isCopy });
    }
  }
}

function pendingOf(network: Network<number>): number {
  const counts = linksBetween(nodes, nodes).map(({ source, destination }) => {
    const { scheduled, held } = network.pending(source, destination);
    return scheduled + held;
  });
  return counts.reduce((sum, count) => sum + count, 0);
}

function isConserved(sum: TrafficCounters, pending: number): boolean {
  const droppedBy = dropReasons.reduce((drops, reason) => drops + sum.droppedBy[reason], 0);
  const came = sum.submitted + sum.duplicated;
  return came === sum.delivered + sum.dropped + pending && sum.dropped === droppedBy;
}

test('the counters always satisfy submitted + duplicated = delivered + dropped + pending @slow', async (t) => {
  await fc.assert(
    fc.property(anySteps, (steps) => {
      const run = new Run();
      for (const step of steps) {
        run.take(step);
        const { network } = run;
        t.true(isConserved(network.totals(), pendingOf(network)));
        for (const { source, destination } of linksBetween(nodes, nodes)) {
          const { scheduled, held } = network.pending(source, destination);
          t.true(isConserved(network.counters(source, destination), scheduled + held));
        }
      }
      t.is(run.delivered.length, run.network.totals().delivered);
      t.is(run.dropped.length, run.network.totals().dropped);
    }),
  );
});

test('each frame, and each counted copy, is delivered or dropped exactly once', async (t) => {
  await fc.assert(
    fc.property(anySteps, (steps) => {
      const run = new Run();
      for (const step of steps) run.take(step);
      run.heal();

      const ends = [...run.delivered, ...run.dropped];
      const originals = ends.filter(({ isCopy }) => !isCopy).map(({ payload }) => payload);
      const { submitted, duplicated } = run.network.totals();
      t.deepEqual(
        originals.sort((some, other) => some - other),
        Array.from({ length: submitted }, (_, position) => position + 1),
      );
      t.is(ends.length, submitted + duplicated);
    }),
  );
});

test('each link preserves frame order under delay, loss, duplication, throttling and partitions @slow', async (t) => {
  await fc.assert(
    fc.property(orderlySteps, (steps) => {
      const run = new Run();
      for (const step of steps) run.take(step);
      run.heal();

      const last = new Map<string, number>();
      for (const { link, payload } of run.delivered) {
        t.true(payload >= (last.get(link) ?? 0), `${payload} after ${last.get(link)} on ${link}`);
        last.set(link, payload);
      }
    }),
    { numRuns: 300 },
  );
});

test('due() returns only frames that are due, and nextDueMs() is the time of the next delivery', async (t) => {
  await fc.assert(
    fc.property(anySteps, (steps) => {
      const run = new Run();
      for (const step of steps) run.take(step);
      const { network } = run;
      for (;;) {
        const nextMs = network.nextDueMs();
        if (nextMs === undefined) break;
        if (nextMs > run.nowMs) t.deepEqual(network.due((run.nowMs + nextMs) / 2), []);
        run.nowMs = Math.max(run.nowMs, nextMs);
        const deliveries = network.due(run.nowMs);
        t.true(deliveries.length > 0);
        t.true(
          deliveries.every(({ dueMs, submittedMs }) => dueMs <= run.nowMs && dueMs >= submittedMs),
        );
      }
      t.is(pendingOf(network), network.held().length);
    }),
  );
});

test('after healing, all waiting frames arrive immediately and every link is clean', async (t) => {
  await fc.assert(
    fc.property(anySteps, (steps) => {
      const run = new Run();
      for (const step of steps) run.take(step);
      run.heal();

      t.is(pendingOf(run.network), 0);
      t.is(cleanLinks(run.network).length, 6);
    }),
  );
});

test('a frame sent on a link that isClean() reports as clean passes immediately and unchanged @slow', async (t) => {
  await fc.assert(
    fc.property(anySteps, links, (steps, link) => {
      const run = new Run();
      for (const step of steps) run.take(step);
      fc.pre(run.network.isClean(link.source, link.destination));

      const verdict = submit(run.network, frame(0, { ...link, kind: 'heartbeat' }), run.nowMs);

      t.like(verdict, { outcome: 'passed', copies: 0, isReordered: false, isCorrupted: false });
    }),
  );
});

test('held frames never exceed heldBytesMax', async (t) => {
  await fc.assert(
    fc.property(anySteps, (steps) => {
      const run = new Run();
      for (const step of steps) {
        run.take(step);
        const heldBytes = run.network.held().reduce((sum, { frame }) => sum + frame.byteLength, 0);
        t.true(heldBytes <= 600);
      }
    }),
  );
});

test('the same seed and steps drop, delay and deliver the same frames', async (t) => {
  await fc.assert(
    fc.property(anySteps, fc.integer(), (steps, seed) => {
      const [first, second] = [new Run(seed), new Run(seed)];
      for (const step of steps) {
        first.take(step);
        second.take(step);
      }
      t.deepEqual(first.trace, second.trace);
    }),
  );
});

/** Which of 64 frames of a link survive a rule that loses half of them. */
function survivors(
  prepare: (network: Network<number>) => void,
  seed: number | string = 1,
): number[] {
  const network = new Network<number>({ nodes, seed });
  prepare(network);
  const passed: number[] = [];
  for (let number = 1; number <= 64; number++) {
    // Traffic on other links, which must not matter.
    for (let other = 0; other < number % 3; other++) {
      network.submit(frame(0, { source: 'n2', destination: 'n3' }), number);
    }
    const verdict = submit(network, frame(number), number);
    if (!(verdict.outcome === 'dropped' && verdict.reason === 'loss')) passed.push(number);
  }
  return passed;
}

const half: Effect = { kind: 'drop', rate: 0.5 };

test('different seeds drop different frames', (t) => {
  const seeds = [1, 2, 3, 'a', 'b'];
  const seen = seeds.map((seed) => survivors((network) => network.install({ effect: half }), seed));

  t.is(new Set(seen.map((passed) => passed.join())).size, seeds.length);
});

test('two identical rules in one network make different random choices', (t) => {
  const first = survivors((network) => network.install({ effect: half }));
  const second = survivors((network) => {
    network.install({ effect: half }).release();
    network.install({ effect: half });
  });

  t.notDeepEqual(first, second);
});

test("a rule's random choices do not depend on other rules or on traffic on other links", (t) => {
  const alone = survivors((network) => network.install({ effect: half }));
  const beside = survivors((network) => {
    network.install({ effect: half });
    network.install({ effect: { kind: 'delay', delay: { kind: 'exponential', meanMs: 5 } } });
    network.install({ effect: { kind: 'duplicate', rate: 0.5 } });
    network.install({ effect: { kind: 'corrupt', rate: 0.5 } });
    network.partition([{ source: 'n2', destination: 'n1' }]);
  });

  t.true(alone.length > 20 && alone.length < 44);
  t.deepEqual(beside, alone);
});

test("a rule's sequence of random choices continues unchanged while other rules are added and removed", (t) => {
  const alone = survivors((network) => network.install({ effect: half }));
  const network = new Network<number>({ nodes, seed: 1 });
  network.install({ effect: half });
  const passed: number[] = [];

  for (let number = 1; number <= 64; number++) {
    using _other = network.install({ effect: { kind: 'delay', delay: 1 } });
    if (submit(network, frame(number), number).outcome !== 'dropped') passed.push(number);
  }

  t.deepEqual(passed, alone);
});

test('a rule makes its random choices independently for each link', (t) => {
  const network = new Network<number>({ nodes, seed: 1 });
  network.install({ effect: half });
  const passedOn = (link: Partial<Link>): string =>
    Array.from({ length: 64 }, () => submit(network, frame(0, link), 0).outcome).join();

  const seen = new Set(linksBetween(nodes, nodes).map(passedOn));

  t.is(seen.size, 6);
});

test("a frame's random delay does not depend on whether other rules drop or duplicate frames", (t) => {
  const delaysWith = (...effects: Effect[]): Map<number, number> => {
    const network = new Network<number>({ nodes, seed: 1 });
    network.install({ effect: { kind: 'reorder', withinMs: 50 } });
    for (const effect of effects) network.install({ effect });
    for (let number = 1; number <= 50; number++) network.submit(frame(number), 0);
    const originals = network.due(100).filter(({ isCopy }) => !isCopy);
    return new Map(originals.map(({ frame, dueMs }) => [frame.payload, dueMs]));
  };
  const alone = delaysWith();

  const beside = delaysWith({ kind: 'duplicate', copies: 2 }, half);

  t.true(beside.size > 10 && beside.size < 40);
  for (const [number, dueMs] of beside) t.is(alone.get(number), dueMs);
});
