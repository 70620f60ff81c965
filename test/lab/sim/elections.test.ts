/**
 * Tests the simulation of the experiment in Figure 16 of the Raft paper, in which the leader of
 * five nodes crashes and the time until a new one is elected is measured. The results are compared
 * with values that can be derived by hand. A trial is one crash and the elections that follow it.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { Disk } from '../../../src/lab/sim/elections/disk.ts';
import { model, planSeries } from '../../../src/lab/sim/elections/figure-16.ts';
import { type ElectionSetup, electionTrials } from '../../../src/lab/sim/elections/trial.ts';
import type { Ready } from '../../../src/raft/index.ts';

function run(count: number, changes: Partial<ElectionSetup>, seed = 1) {
  const trials = electionTrials({ minMs: 150, maxMs: 300, ...model, ...changes }, new Prng(seed));
  return Array.from({ length: count }, () => trials.next().value);
}

test('only the two nodes with the longest logs win elections, unless all logs are equal (§5.4.1)', (t) => {
  const winners = (hasEqualLogs: boolean) =>
    [...new Set(run(20, { hasEqualLogs }).map(({ leaderId }) => leaderId))].sort();

  t.deepEqual(winners(false), ['n4', 'n5']);
  t.deepEqual(winners(true), ['n2', 'n3', 'n4', 'n5']);
});

test('without randomized timeouts, every term ends in a split vote until the trial is abandoned', (t) => {
  const [trial] = run(1, { maxMs: 150 });

  t.like(trial, { downtimeMs: Number.POSITIVE_INFINITY, leaderId: undefined });
  // A candidate restarts its timer when it loses, so a term lasts 150 ms and about one write.
  t.true([64, 65].includes(trial.splitVotes));
});

/** Runs a trial with the given first timeouts of n2 to n5. Each write takes exactly `writeMs`. */
function scripted(timeoutsMs: number[], changes: Partial<ElectionSetup>) {
  const draws = {
    int: () => 1_000 * (timeoutsMs.shift() ?? 300),
    next: () => 0.5,
    uint32: () => 1,
  };
  const setup = { minMs: 150, maxMs: 300, ...model, ...changes };
  return electionTrials(setup, draws as unknown as Prng).next().value;
}

/** The mean time from the last heartbeat to the crash, which is half the heartbeat interval. */
const crashMs = 75 / 2;

test('an election waits for two disk writes, and PreVote adds none (Figure 2)', (t) => {
  for (const preVote of [false, true]) {
    for (const writeMs of [0, 4, 10]) {
      const trial = scripted([290, 280, 180, 270], { preVote, writeMs, delayMs: 1 });

      // The last heartbeat, one or two round trips, and the new leader's first AppendEntries.
      const networkMs = preVote ? 6 : 4;
      const downtimeMs = 180 + networkMs + 2 * writeMs - crashMs;
      t.deepEqual(trial, { downtimeMs, leaderId: 'n4', splitVotes: 0, isOutdated: false });
    }
  }
});

test('nodes that time out while a candidate persists its vote split the vote', (t) => {
  const splitVotes = (writeMs: number) => scripted([183, 183, 180, 183], { writeMs }).splitVotes;

  t.is(splitVotes(2), 0);
  t.true(splitVotes(4) > 0);
});

test('the simulated disk completes writes in order, and a request with nothing to write still waits for earlier writes', (t) => {
  const disk = new Disk(() => 4);
  const batches = [{ hardState: { currentTerm: 2 } }, {}, { entries: [{ index: 1, term: 2 }] }];
  for (const [at, content] of batches.entries()) {
    const ready = { batch: at + 1, entries: [], ...content } as unknown as Ready;
    disk.submit(ready, { lastLogIndex: 0, lastLogTerm: 0 }, at);
  }

  const durable = [3, 4, 7, 8].map((nowMs) => disk.takeDurable(nowMs).map(({ batch }) => batch));

  t.deepEqual(durable, [[], [1, 2], [], [3]]);
  t.is(disk.nextDueMs, Number.POSITIVE_INFINITY);
});

test('the mean downtime with PreVote agrees with theory @slow', (t) => {
  const times = run(600, { preVote: true }).map(({ downtimeMs }) => downtimeMs);

  // The earlier of two timeouts is a third into their range. The standard error is 1.7 ms.
  const expectedMs = 200 + 6 * model.delayMs + 2 * model.writeMs - crashMs;
  t.true(Math.abs(times.reduce((sum, ms) => sum + ms) / times.length - expectedMs) < 5);
});

test('the same seed produces the same trials, and a different seed different ones', (t) => {
  t.deepEqual(run(3, {}), run(3, {}));
  t.notDeepEqual(run(3, {}), run(3, {}, 2));
});

test('the ten timeout ranges of Figure 16 get as many trials as in the paper', (t) => {
  const plan = planSeries({ seed: 1, count: 1_000 });

  for (const main of ['without PreVote', 'with PreVote']) {
    const counts = plan.filter(({ variant }) => variant === main).map(({ count }) => count);
    t.deepEqual(counts, [100, ...new Array(9).fill(1_000)]);
  }
});
