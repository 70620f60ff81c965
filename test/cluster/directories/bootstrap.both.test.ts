/**
 * Tests power failures and disk errors while node directories are created, restored or rebuilt. The
 * power fails at every write, with none, some or all of the unsynced data surviving. Afterwards, a
 * node must either have all of its data or not start.
 *
 * To bootstrap is to create the directories of a new cluster. To rebuild is to recreate one node's
 * directory from those of the others. `NodeDirectories` opens and locks the directories.
 */
import { readdirSync } from 'node:fs';
import type { RaftError } from '../../../src/base/errors.ts';
import { Prng } from '../../../src/base/prng.ts';
import { NodeDirectories } from '../../../src/cluster/directories/node-directories.ts';
import { SimulatedDisk, type Survival } from '../../../src/lab/sim/disk/simulated-disk.ts';
import { skipEntry } from '../../../src/state-machine/commands/revision-skip.ts';
import { StateMachine } from '../../../src/state-machine/state-machine.ts';
import type { Identity } from '../../../src/storage/descriptions.ts';
import { readIdentity, writeIdentity } from '../../../src/storage/directory/identity.ts';
import { rebuildFrom } from '../../../src/storage/directory/rebuild.ts';
import { restoreDirectories } from '../../../src/storage/directory/restore.ts';
import { FaultyFileSystem } from '../../../src/storage/file-system/faulty.ts';
import type { FileSystem, OpenFile } from '../../../src/storage/file-system/file-system.ts';
import { openFileStorage } from '../../../src/storage/index.ts';
import { BackupReader, BackupWriter } from '../../../src/storage/snapshot/backup-file.ts';
import { loadSnapshot, saveSnapshot } from '../../../src/storage/storage.ts';
import { snapshotOf } from '../../protocol/snapshots.ts';
import { onDisk } from '../../storage/fixtures/simulated-disks.ts';
import { makeEntry } from '../../storage/model.ts';
import { directoryOf } from '../../support/directory.ts';
import { seedsOf } from '../../support/seeds.ts';
import { sized, soak, test } from '../../support/soak.ts';

const directories = { n1: '/d/n1', n2: '/d/n2', n3: '/d/n3' };
const survivals: readonly Survival[] = ['none', 'all', 'some'];

function openAll(disk: FileSystem): NodeDirectories {
  const found = new NodeDirectories({ directories, newClusterId: 'abc', storage: onDisk(disk) });
  for (const _ of found.admitAll(disk));
  return found;
}

/** Yields every state in which a power failure during `action` could leave the disk. */
function* cutsDuring(disk: SimulatedDisk, action: () => void): Generator<SimulatedDisk> {
  const states: SimulatedDisk[] = [disk.clone()];
  disk.onChange = () => states.push(disk.clone());
  action();
  disk.onChange = () => {};
  for (const [seed, cut] of states.entries()) {
    for (const survival of survivals) {
      const left = cut.clone();
      left.losePower(survival, new Prng(seed));
      yield left;
    }
  }
}

function refusalsIn(disk: SimulatedDisk): (string | undefined)[] {
  const found = openAll(disk);
  return Object.keys(directories).map((node) => found.of(node)?.refusal?.code);
}

test('after a power failure at any write during bootstrap, the next start completes the bootstrap @slow', (t) => {
  let cuts = 0;
  const disk = new SimulatedDisk();

  for (const left of cutsDuring(disk, () => openAll(disk))) {
    t.deepEqual(refusalsIn(left), [undefined, undefined, undefined]);
    cuts += 1;
  }

  t.true(cuts > 150, `${cuts} cuts`);
});

/** A disk that tracks which of its files are open. */
class CountingDisk extends SimulatedDisk {
  readonly opened = new Set<OpenFile>();

  override open(path: string, mode: 'existing' | 'create'): OpenFile {
    const file = { ...super.open(path, mode), [Symbol.dispose]: () => this.opened.delete(file) };
    this.opened.add(file);
    return file;
  }
}

sized(
  'a failed start has an error code and leaves no file open, whichever disk operation fails',
  (t) => {
    const codes = new Map<string, number>();
    for (const seed of seedsOf('failing disks', { quick: 40, full: 400, first: 0 })) {
      const disk = new CountingDisk();
      const faulty = new FaultyFileSystem(disk, () => {});
      if (seed % 2 === 1) openAll(disk);
      faulty.faults = { seed, errorChance: 0.03 };
      let code = 'opened';
      try {
        openAll(faulty);
      } catch (error) {
        code = String((error as { code: string }).code);
      }
      codes.set(code, (codes.get(code) ?? 0) + 1);
      t.is(disk.opened.size, 0, `seed ${seed}: ${code}`);
    }

    t.deepEqual([...codes.keys()].sort(), ['RAFT_STORAGE_FAILED', 'opened']);
  },
);

test('a directory from another cluster is rejected for that node only', (t) => {
  const disk = new SimulatedDisk();
  openAll(disk);
  const identity = readIdentity(disk, '/d/n2') as Identity;

  writeIdentity(disk, '/d/n2', { ...identity, clusterId: 'xyz', nodes: ['n1', 'n2'] });

  t.deepEqual(refusalsIn(disk), [undefined, 'RAFT_STORAGE_CORRUPT', undefined]);
});

const backupName = { index: 90, term: 7 };

/** A backup of 1,000 bytes on a disk of its own. */
function backupOf(fill: number): BackupReader {
  const disk = new SimulatedDisk();
  disk.makeDirectory('/b');
  const paths = { path: '/b/backup', partPath: '/b/part' };
  const writer = new BackupWriter(disk, paths, backupName, { machines: {} });
  writer.write(new Uint8Array(1_000).fill(fill));
  writer.finish();
  return new BackupReader(disk, paths.path);
}

function restoreAll(disk: FileSystem, fill: number): void {
  const cluster = { directories, clusterId: `restored ${fill}` };
  const backup = Object.assign(backupOf(fill), { next: skipEntry(backupName, 0) });
  for (const _ of restoreDirectories(backup, cluster, onDisk(disk)));
}

/** Describes the nodes' initial state: snapshot fill byte (0 if none), last index and term. */
function beginningOf(disk: SimulatedDisk): string {
  const found = openAll(disk);
  const beginnings = Object.keys(directories).map((node) => {
    const { directory = '', directoryId = 0, refusal } = found.of(node) ?? {};
    if (refusal !== undefined) return refusal.code;
    const options = { ...onDisk(disk), directory, directoryId, mustExist: true };
    const storage = openFileStorage(options);
    const { hardState, lastIndex } = storage.log;
    return `${loadSnapshot(storage)?.bytes.at(-1) ?? 0}, ${lastIndex}, ${hardState.currentTerm}`;
  });
  return [...new Set(beginnings)].join(' and ');
}

soak(
  'after a power failure at any write during a restore, either all nodes have the backup or none does',
  (t) => {
    const disk = new SimulatedDisk();
    const outcomes = new Set<string>();

    for (const left of cutsDuring(disk, () => restoreAll(disk, 5))) {
      let outcome: string;
      try {
        outcome = beginningOf(left.clone());
      } catch (error) {
        outcome = (error as RaftError).code;
      }
      outcomes.add(outcome);
      // The same command is given again, with a newer file.
      if (outcome !== '5, 91, 7') restoreAll(left, 6);
      t.is(beginningOf(left), outcome === '5, 91, 7' ? outcome : '6, 91, 7');
    }

    t.deepEqual([...outcomes].sort(), ['0, 0, 0', '5, 91, 7', 'RAFT_INVALID_OPTION']);
  },
);

sized(
  'a failed restore has an error code and leaves no file open, whichever disk call fails @slow',
  (t) => {
    const outcomes = new Set<string>();
    for (const seed of seedsOf('failing disks', { quick: 40, full: 400, first: 0 })) {
      const disk = new CountingDisk();
      const faulty = new FaultyFileSystem(disk, () => {});
      faulty.faults = { seed, errorChance: 0.01 };
      let outcome = 'restored';
      try {
        restoreAll(faulty, 5);
      } catch (error) {
        outcome = String((error as RaftError).code);
      }
      outcomes.add(outcome);
      t.is(disk.opened.size, 0, `seed ${seed}: ${outcome}`);
    }

    t.deepEqual([...outcomes].sort(), ['RAFT_STORAGE_FAILED', 'restored']);
  },
);

/** A cluster that ran: n1 and n3 have all that is committed, n2 is to be rebuilt. */
function ranCluster(): SimulatedDisk {
  const disk = new SimulatedDisk();
  const found = openAll(disk);
  for (const node of ['n1', 'n2', 'n3'] as const) {
    const { directory, directoryId } = found.of(node) ?? { directory: '', directoryId: 0 };
    const storage = openFileStorage({ ...onDisk(disk), directory, directoryId });
    storage.saveHardState({ currentTerm: node === 'n2' ? 4 : 3, votedFor: 'n1' });
    for (let index = 1; index <= 60; index += 1) storage.append([makeEntry(index, 3, 64)]);
    saveSnapshot(storage, { index: 40, term: 3, bytes: snapshotOf(new StateMachine()) });
    storage.sync(() => {});
    storage.close();
  }
  return disk;
}

for (const [what, spoil] of [
  ['lost', (disk: SimulatedDisk) => removeAll(disk, '/d/n2')],
  ['damaged', (disk: SimulatedDisk) => disk.damage('/d/n2/0000000001.wal', 400, 1)],
] as const) {
  soak(
    `after a power failure at any write while a ${what} node is rebuilt, it is complete or does not start`,
    (t) => {
      const disk = ranCluster();
      spoil(disk);
      const outcomes = new Set<string>();
      const rebuild = (on: SimulatedDisk): unknown =>
        rebuildFrom('/d/n2', ['/d/n1', '/d/n3'], onDisk(on));

      for (const left of cutsDuring(disk, () => rebuild(disk))) {
        const state = stateOfSecond(left);
        outcomes.add(state);
        if (state !== 'whole') rebuild(left);
        t.is(stateOfSecond(left), 'whole', state);
      }

      const refusal = what === 'lost' ? [] : ['RAFT_STORAGE_CORRUPT'];
      t.deepEqual([...outcomes].sort(), ['RAFT_STORAGE_LOST', ...refusal, 'whole'].sort());
    },
  );
}

function removeAll(disk: SimulatedDisk, directory: string): void {
  for (const name of disk.list(directory)) disk.remove(`${directory}/${name}`);
  disk.syncDirectory(directory);
}

/** Returns `whole` if n2 has all of its data at startup, or else why it cannot serve. */
function stateOfSecond(disk: SimulatedDisk): string {
  const found = openAll(disk);
  const { directory = '', directoryId = 0, refusal } = found.of('n2') ?? {};
  if (refusal !== undefined) return refusal.code;
  try {
    const options = { ...onDisk(disk), directory, directoryId, mustExist: true };
    const { hardState, lastIndex, snapshotIndex } = openFileStorage(options).log;
    // The vote in term 4 is lost. The rebuilt node starts one term after the other nodes.
    const isWhole = lastIndex === 60 && snapshotIndex === 40 && hardState.currentTerm === 4;
    return isWhole ? 'whole' : `entries to ${lastIndex}, term ${hardState.currentTerm}`;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

test("if NodeDirectories is closed while it is reopening a node's directory, the directory is left unlocked", async (t) => {
  const n1 = directoryOf(t);
  const found = new NodeDirectories({ directories: { n1 }, newClusterId: 'abc' });
  await found.open();

  await Promise.all([found.retry('n1'), found.close()]);

  t.notRegex(readdirSync(n1).join(), /holder/);
});
