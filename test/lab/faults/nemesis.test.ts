/**
 * Tests the nemesis (Jepsen's term for a fault injector), which applies a timed plan of faults to a
 * cluster, and tests how such plans are generated from a seed. A fault that cannot be applied at
 * its planned time is counted as missed. `--nemesis` is the CLI option that selects the kinds of
 * fault.
 */
import test from 'ava';
import { RaftError } from '../../../src/base/errors.ts';
import { Prng } from '../../../src/base/prng.ts';
import type { FaultSpec, PlannedFault } from '../../../src/lab/faults/fault.ts';
import {
  diskNames,
  drawPlan,
  memberNames,
  nemesisNames,
  parseNemesis,
} from '../../../src/lab/faults/fault-plan.ts';
import {
  type FaultTarget,
  Nemesis,
  type ReleasableFault,
} from '../../../src/lab/faults/nemesis.ts';
import { cutLinks } from '../../../src/network/partition.ts';
import { resolve } from '../../../src/network/selector.ts';
import { HurriedClock } from './hurried-clock.ts';

/** A fake cluster of three nodes without a leader, which logs each fault with its time. */
function notingTarget(clock: HurriedClock): { target: FaultTarget; notes: string[] } {
  const notes: string[] = [];
  const down = new Set<string>();
  const startMs = clock.nowMs();
  const note = (text: string): void => void notes.push(`${clock.nowMs() - startMs} ${text}`);
  const installed = (name: string): ReleasableFault => {
    note(name);
    return { release: () => note(`no ${name}`) };
  };
  const target: FaultTarget = {
    status: () => {
      const nodes = ['n1', 'n2', 'n3'].map((id) => {
        const state = down.has(id) ? 'down' : 'running';
        return { id, state, role: 'follower', currentTerm: 1, commitIndex: 0, lastApplied: 0 };
      });
      return { leaderId: undefined, nodes };
    },
    partition: (shape) => installed(`${shape.kind === 'links' ? shape.links.length : 0} cuts`),
    link: () => installed('link'),
    pause: async (ids) => note(`pause ${ids}`),
    resume: (ids) => note(`resume ${ids}`),
    crash: async (ids) => {
      note(`crash ${ids}`);
      for (const id of ids) down.add(id);
    },
    restart: async (ids) => {
      note(`restart ${ids}`);
      for (const id of ids) down.delete(id);
    },
    transferLeadership: async (to) => note(`transfer to ${to}`),
    disk: async (ids, { fullChance }) => note(`disks of ${ids} ${fullChance ? 'fail' : 'work'}`),
  };
  return { target, notes };
}

const prng = new Prng(1);
const crash: FaultSpec = { kind: 'crash', nodes: ['n2', 'n3'] };
const halves: FaultSpec = { kind: 'partition', shape: { kind: 'halves' }, mode: 'drop' };

test('faults begin and end according to the plan, and the active ones are reported', async (t) => {
  const clock = new HurriedClock();
  const { target, notes } = notingTarget(clock);
  const told: string[] = [];
  const plan: PlannedFault[] = [
    { at: 10, until: 40, fault: crash },
    { at: 20, until: 30, fault: halves },
    { at: 50, until: 60, fault: { kind: 'pause', nodes: 'n1' } },
    { at: 70, until: 70, fault: { kind: 'transfer', to: 'n2' } },
    { at: 80, until: 90, fault: { kind: 'disk', nodes: 'n3', faults: { fullChance: 1 } } },
  ];
  const nemesis = new Nemesis({
    target,
    clock,
    plan,
    prng,
    onFault: ({ what }) => told.push(`${what}: ${nemesis.activeFaults.join('; ')}`),
  });

  await nemesis.run(new AbortController().signal);

  t.deepEqual(notes, [
    '10 crash n2,n3',
    '20 4 cuts',
    '30 no 4 cuts',
    '40 restart n2,n3',
    '50 pause n1',
    '60 resume n1',
    '70 transfer to n2',
    '80 disks of n3 fail',
    '90 disks of n3 work',
  ]);
  t.deepEqual(told.slice(0, 4), [
    'begins: n2 and n3 crashed',
    'begins: n2 and n3 crashed; n3 is cut off from n1 and n2',
    'ends: n2 and n3 crashed',
    'ends: ',
  ]);
  t.deepEqual(
    nemesis.completed.map(({ name, atMs, untilMs }) => [name, untilMs - atMs]),
    [
      ['n3 is cut off from n1 and n2', 10],
      ['n2 and n3 crashed', 30],
      ['n1 is paused', 10],
      ['the leader is asked to transfer leadership to n2', 0],
      ['the disk of n3 is full', 10],
    ],
  );
});

test('an abort heals the active faults and starts no new ones', async (t) => {
  const clock = new HurriedClock();
  const { target, notes } = notingTarget(clock);
  const abort = new AbortController();
  const plan = [
    { at: 10, until: 100, fault: crash },
    { at: 90, until: 100, fault: halves },
  ];

  const running = new Nemesis({ target, clock, plan, prng }).run(abort.signal);
  await clock.after(50);
  abort.abort();
  await running;

  t.deepEqual(notes, ['10 crash n2,n3', '50 restart n2,n3']);
});

test('a fault aimed at the leader counts as missed if there is no leader, while an unsupported fault fails the run', async (t) => {
  const clock = new HurriedClock();
  const { target } = notingTarget(clock);
  const run = (fault: FaultSpec): Nemesis =>
    new Nemesis({ target, clock, prng, plan: [{ at: 0, until: 1, fault }] });

  const missing = run({ kind: 'pause', nodes: 'leader' });
  await missing.run(new AbortController().signal);
  t.is(missing.missed, 1);
  t.deepEqual(missing.completed, []);

  const impossible = run({ kind: 'clock-jump', nodes: 'all', byMs: 5 });
  await t.throwsAsync(impossible.run(new AbortController().signal), {
    code: 'RAFT_INVALID_OPTION',
  });
});

test('a fault that times out while it is being applied counts as missed, and is undone on all its nodes', async (t) => {
  const clock = new HurriedClock();
  const { target, notes } = notingTarget(clock);
  target.pause = () => Promise.reject(new RaftError('RAFT_TIMEOUT', 'n2 does not answer'));
  const plan = [{ at: 10, until: 90, fault: { kind: 'pause', nodes: ['n1', 'n2'] } as const }];

  const nemesis = new Nemesis({ target, clock, plan, prng });
  await nemesis.run(new AbortController().signal);

  t.is(nemesis.missed, 1);
  t.deepEqual(notes, ['10 resume n1,n2']);
});

test('the end of a crash fault does not affect a node that is already running again', async (t) => {
  const clock = new HurriedClock();
  const { target, notes } = notingTarget(clock);
  const plan: PlannedFault[] = [
    { at: 0, until: 20, fault: crash },
    { at: 10, until: 30, fault: crash },
  ];

  await new Nemesis({ target, clock, plan, prng }).run(new AbortController().signal);

  t.deepEqual(notes, ['0 crash n2,n3', '10 crash ', '20 restart n2,n3', '30 restart ']);
});

test('the same seed gives the same plan, whose faults are of the requested kinds and end within the duration', (t) => {
  const durationMs = 20_000;
  const seen = new Set<string>();
  for (let seed = 0; seed < 50; seed++) {
    const plan = drawPlan({ seed, names: nemesisNames, durationMs, size: 3 });
    t.deepEqual(drawPlan({ seed, names: nemesisNames, durationMs, size: 3 }), plan);
    t.true(plan.length > 5);
    for (const { at, until, fault } of plan) {
      t.true(at >= 0 && at <= until && until <= durationMs);
      seen.add(fault.kind === 'partition' ? fault.shape.kind : fault.kind);
    }
    t.true(
      drawPlan({ seed, names: ['pause'], durationMs, size: 3 }).every(
        ({ fault }) => fault.kind === 'pause',
      ),
    );
    t.deepEqual(drawPlan({ seed, names: [], durationMs, size: 3 }), []);
  }
  for (const kind of [
    'link',
    'pause',
    'crash',
    'transfer',
    'change',
    'disk',
    'halves',
    'one-way',
    'bridge',
  ]) {
    t.true(seen.has(kind), kind);
  }
});

test('generated faults target only nodes that exist, for clusters of 1 to 9 nodes', (t) => {
  for (const size of [1, 2, 3, 4, 9]) {
    const nodes = Array.from({ length: size }, (_, at) => `n${at + 1}`);
    const context = { nodes, leaderId: 'n1', prng: new Prng(1) };
    for (let seed = 0; seed < 50; seed += 1) {
      for (const { fault } of drawPlan({ seed, names: nemesisNames, durationMs: 20_000, size })) {
        if (fault.kind === 'partition') t.notThrows(() => cutLinks(fault.shape, context));
        else if ('nodes' in fault) t.notThrows(() => resolve(fault.nodes, context));
      }
    }
  }
});

test('a plan that includes bit flips on disk never shrinks the cluster below its initial size', (t) => {
  const shrinking = (names: Parameters<typeof drawPlan>[0]['names']): number =>
    drawPlan({ seed: 1, names, durationMs: 200_000, size: 3 }).filter(({ fault }) => {
      if (fault.kind !== 'change') return false;
      return fault.size < 3 || (fault.nodes !== undefined && fault.add === undefined);
    }).length;

  t.true(shrinking(memberNames) > 10);
  t.is(shrinking([...memberNames, 'disk-flip']), 0);
});

test('--nemesis accepts fault names, groups, all and none, and rejects an unknown name', (t) => {
  t.is(parseNemesis('--nemesis', 'all'), nemesisNames);
  t.deepEqual(parseNemesis('--nemesis', 'none'), []);
  t.deepEqual(parseNemesis('--nemesis', 'pause, crash'), ['pause', 'crash']);
  t.deepEqual(parseNemesis('--nemesis', 'disk,pause'), [...diskNames, 'pause']);
  t.deepEqual(parseNemesis('--nemesis', 'member'), memberNames);
  t.throws(() => parseNemesis('--nemesis', 'pause,fire'), {
    code: 'RAFT_INVALID_OPTION',
    message:
      /^Unknown fault 'fire' in --nemesis\. Expected one of partition, one-way.*, all, none\.$/,
  });
});
