/**
 * Tests power failures and disk errors at every write of a membership change, and of a recovery
 * from a lost majority. The membership record is the file members.json. A recovery (`balsa member
 * recover`) forms a new cluster from the surviving nodes.
 */

import test from 'ava';
import type { RaftError } from '../../../src/base/errors.ts';
import { Prng } from '../../../src/base/prng.ts';
import { lookUp } from '../../../src/cluster/directories/lookup.ts';
import { MembershipRecorder } from '../../../src/cluster/directories/membership-recorder.ts';
import { NodeDirectories } from '../../../src/cluster/directories/node-directories.ts';
import { recover } from '../../../src/cluster/directories/recovery.ts';
import { planRecovery, remainsIn } from '../../../src/cluster/directories/recovery-plan.ts';
import { finishReplacement } from '../../../src/cluster/directories/upgrade.ts';
import type { MembershipRecord } from '../../../src/cluster/membership/membership-record.ts';
import { SimulatedDisk } from '../../../src/lab/sim/disk/simulated-disk.ts';
import { encodeConfiguration } from '../../../src/protocol/configuration-entry.ts';
import type { Configuration } from '../../../src/raft/index.ts';
import { directoryIdOf, readIdentity } from '../../../src/storage/directory/identity.ts';
import { FaultyFileSystem } from '../../../src/storage/file-system/faulty.ts';
import type { FileSystem } from '../../../src/storage/file-system/file-system.ts';
import { openFileStorage } from '../../../src/storage/index.ts';
import { readContents } from '../../../src/storage/node-contents.ts';
import { onDisk } from '../../storage/fixtures/simulated-disks.ts';
import { makeEntry } from '../../storage/model.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, times } from '../../support/soak.ts';

const inHome = (ids: readonly string[]) => Object.fromEntries(ids.map((id) => [id, `/d/${id}`]));
const three = ['n1', 'n2', 'n3'];
const five = [...three, 'n4', 'n5'];

function run(steps: Iterable<unknown>): void {
  for (const _ of steps);
}

/** Opens the directories as a starting cluster would. */
function start(disk: FileSystem, ids = three): NodeDirectories {
  const [changed] = lookUp(disk, inHome(ids)).clusters;
  const {
    founders: initialMembers = inHome(ids),
    directories = initialMembers,
    stored,
    leaving,
  } = changed ?? {};
  const layout = { founders: initialMembers, isPerNode: false, stored, leaving };
  const found = new NodeDirectories({
    directories,
    layout,
    newClusterId: 'old',
    storage: onDisk(disk),
  });
  run(found.admitAll(disk));
  return found;
}

/** Returns the disk states that a power failure could leave. Only the soak run tries them all. */
function cutsDuring(disk: SimulatedDisk, action: (note: (mark: number) => void) => void) {
  let mark = 0;
  const states = [{ mark, cut: disk.clone() }];
  disk.onChange = () => states.push({ mark, cut: disk.clone() });
  action((next) => {
    mark = next;
  });
  disk.onChange = () => {};
  states.push({ mark, cut: disk.clone() });
  const tried = states.filter((_, at) => (states.length - 1 - at) % times(5, 1) === 0);
  return tried.flatMap(({ mark, cut }, seed) =>
    (['none', 'all', 'some'] as const).map((survival) => {
      const left = cut.clone();
      left.losePower(survival, new Prng(seed));
      return { mark, left };
    }),
  );
}

function membershipRecordWith(
  voters: string[],
  others: Partial<MembershipRecord> = {},
): MembershipRecord {
  const configuration = { voters, learners: [] };
  const lists = { founders: three, nodes: voters, tentative: [], former: [] };
  return { ...lists, configuration, isSettled: true, ...others };
}

/** Appends a configuration entry to each node's log, as Raft would. */
function logAll(disk: FileSystem, index: number, configuration: Configuration): void {
  const payload = encodeConfiguration(configuration);
  for (const [id, directory] of Object.entries({ ...inHome(three), n4: '/e' })) {
    const directoryId = directoryIdOf('old', id);
    const storage = openFileStorage({ ...onDisk(disk), directory, directoryId });
    storage.saveHardState({ currentTerm: 1 });
    storage.append([
      { index, term: 1, kind: 'configuration', byteLength: payload.length, payload },
    ]);
    storage.sync(() => {});
    storage.close();
  }
}

/** Replaces n2 with n4, which has its own disk. Calls `note` with the number of completed steps. */
function replace(disk: FileSystem, note: (steps: number) => void, logs = disk): void {
  const layout = { founders: inHome(three), isPerNode: false };
  const keeper = new MembershipRecorder(layout, layout.founders, onDisk(disk));
  keeper.clusterId = 'old';
  const [nodes, voters] = [
    [...three, 'n4'],
    ['n1', 'n3', 'n4'],
  ];
  disk.makeDirectory('/e');
  run(
    keeper.add(
      disk,
      { nodeId: 'n4', directory: '/e' },
      membershipRecordWith(three, { nodes, tentative: ['n4'], isSettled: false }),
    ),
  );
  note(1);
  logAll(logs, 1, { voters, outgoing: three, learners: [] });
  logAll(logs, 2, { voters, learners: [] });
  run(keeper.record(disk, membershipRecordWith(voters, { nodes, isSettled: false })));
  note(2);
  run(keeper.remove(disk, 'n2', membershipRecordWith(voters, { former: ['n2'] })));
  note(3);
}

/** Lists the nodes that a start finds. One that cannot serve is marked with a question mark. */
function nodesOf(disk: FileSystem): string {
  const found = start(disk);
  const marked = Object.keys(found.directories).map((id) => {
    const { directory, directoryId, refusal } = found.of(id);
    if (refusal !== undefined || !disk.exists(`${directory}/0000000001.wal`)) return `${id}?`;
    openFileStorage({ ...onDisk(disk), directory, directoryId, mustExist: true }).close();
    return id;
  });
  return marked.join(' ');
}

const afterSteps = [
  ['n1 n2 n3', 'n1 n2 n3 n4?', 'n1 n2 n3 n4'],
  ['n1 n2 n3 n4'],
  ['n1 n2 n3 n4', 'n1 n3 n4'],
  ['n1 n3 n4'],
];

sized(
  'after a power failure at any write of a node replacement, a restart sees every completed step @slow',
  (t) => {
    const disk = new SimulatedDisk();
    start(disk);
    const outcomes = new Set<string>();

    for (const { mark, left } of cutsDuring(disk, (note) => replace(disk, note))) {
      const nodes = nodesOf(left);
      outcomes.add(nodes);
      t.true(afterSteps[mark].includes(nodes), `${nodes} after ${mark} steps`);
      t.is(left.list('/d/n2').length > 0, nodes.includes('n2'));
      if (!nodes.includes('n4') && left.exists('/e')) t.deepEqual(left.list('/e'), []);
    }

    t.deepEqual([...outcomes].sort(), [...new Set(afterSteps.flat())].sort());
  },
);

sized(
  'a replacement on a failing disk fails with RAFT_STORAGE_FAILED, and keeps its completed steps @slow',
  (t) => {
    const bootstrapped = new SimulatedDisk();
    start(bootstrapped);
    bootstrapped.makeDirectory('/e');
    const codes = new Set<string>();

    for (const seed of seedsOf('failing disks', { quick: 40, full: 400, first: 0 })) {
      const disk = bootstrapped.clone();
      const faulty = new FaultyFileSystem(disk, () => {});
      faulty.makeDirectory = (path) => disk.makeDirectory(path);
      faulty.faults = { seed, errorChance: 0.02 };
      let steps = 0;
      try {
        replace(
          faulty,
          (done) => {
            steps = done;
          },
          disk,
        );
        codes.add('replaced');
      } catch (error) {
        codes.add((error as RaftError).code);
      }
      const nodes = nodesOf(disk);
      t.true(afterSteps[steps].includes(nodes), `seed ${seed}: ${nodes} after ${steps} steps`);
    }

    t.deepEqual([...codes].sort(), ['RAFT_STORAGE_FAILED', 'replaced']);
  },
);

sized(
  'after a power loss while removing the last initial member, its path still finds the cluster',
  (t) => {
    const [disk, initialMembers] = [new SimulatedDisk(), { a: '/1' }];
    const storage = onDisk(disk);
    run(
      new NodeDirectories({ directories: initialMembers, newClusterId: 'old', storage }).admitAll(
        disk,
      ),
    );
    const keeper = new MembershipRecorder(
      { founders: initialMembers, isPerNode: true },
      initialMembers,
      storage,
    );
    keeper.clusterId = 'old';
    disk.makeDirectory('/2');
    const both = membershipRecordWith(['a'], { founders: ['a'], nodes: ['a', 'b'] });
    run(keeper.add(disk, { nodeId: 'b', directory: '/2' }, both));

    const remove = (): void =>
      run(keeper.remove(disk, 'a', membershipRecordWith(['b'], { founders: ['a'] })));

    for (const { left } of cutsDuring(disk, remove)) {
      t.is(lookUp(left, initialMembers).clusters[0]?.directories['b'], '/2');
    }
    t.deepEqual(disk.list('/1'), ['members.json']);
  },
);

/** Five nodes of which n1 and n2 are left. The log of n2 is shorter, and of a later term. */
function withoutMajority(): SimulatedDisk {
  const disk = new SimulatedDisk();
  const found = start(disk, five);
  for (const [id, term, length] of [
    ['n1', 2, 30],
    ['n2', 3, 20],
  ] as const) {
    const { directory, directoryId } = found.of(id);
    const storage = openFileStorage({ ...onDisk(disk), directory, directoryId });
    storage.saveHardState({ currentTerm: id === 'n1' ? 7 : 3 });
    for (let index = 1; index <= length; index += 1) {
      storage.append([{ ...makeEntry(index, term, 64), kind: 'command' }]);
    }
    storage.sync(() => {});
    storage.close();
  }
  for (const id of five.slice(2)) {
    for (const name of disk.list(`/d/${id}`)) disk.remove(`/d/${id}/${name}`);
    disk.syncDirectory(`/d/${id}`);
  }
  return disk;
}

function recoverAs(disk: SimulatedDisk, clusterId: string): void {
  run(finishReplacement(disk, remainsIn(disk, inHome(five)).directories));
  const plan = planRecovery(remainsIn(disk, inHome(five)));
  if (!plan.hasMajority)
    run(recover(disk, plan, { clusterId, wallClockMs: 0, segmentBytes: 2 ** 14 }));
}

/** The cluster and the end of the log of each node after a start, or why there is no start. */
function logsOf(disk: SimulatedDisk): string {
  try {
    const logs = Object.entries(start(disk, five).directories).map(([id, directory]) => {
      const identity = readIdentity(disk, directory);
      const { last } = readContents(disk, directory, identity);
      return `${id} of ${identity.clusterId} to ${last.index} in ${last.term}`;
    });
    return logs.join(', ');
  } catch (error) {
    return (error as RaftError).code;
  }
}

sized(
  'after a power failure at any write of a recovery, either all survivors have the new log or none does @slow',
  (t) => {
    const disk = withoutMajority();
    const recovered = (id: string): string => `n1 of ${id} to 22 in 9, n2 of ${id} to 22 in 9`;
    const outcomes = new Set<string>();

    for (const { left } of cutsDuring(disk, () => recoverAs(disk, 'new'))) {
      const outcome = logsOf(left.clone());
      outcomes.add(outcome);
      recoverAs(left, 'again');
      t.is(logsOf(left), recovered(outcome === 'RAFT_STORAGE_LOST' ? 'again' : 'new'));
    }

    t.deepEqual([...outcomes].sort(), ['RAFT_STORAGE_LOST', recovered('new')]);
  },
);

test('a membership record with a flipped bit is ignored', (t) => {
  const disk = new SimulatedDisk();
  start(disk);
  replace(disk, () => {});
  const files = ['/d/n1', '/d/n3', '/d', '/e'].map((directory) => `${directory}/members.json`);

  for (const file of files.slice(0, 2)) disk.damage(file, 70, 1);

  t.is(nodesOf(disk.clone()), 'n1 n3 n4');
  for (const file of files.slice(2)) disk.damage(file, 70, 1);
  t.is(nodesOf(disk), 'n1 n3 n4?', 'the logs name the nodes, but nothing leads to n4');
});
