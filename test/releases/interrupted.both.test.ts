/**
 * Tests upgrading a data directory from an earlier release, and importing a backup into one. Each
 * is interrupted after every change to a simulated disk, by a killed process, a power loss or a
 * full disk. The next start must find the same complete state on all nodes.
 */
import { dirname } from 'node:path';
import { Prng } from '../../src/base/prng.ts';
import { replaceWithBackup } from '../../src/cluster/backups/restore.ts';
import { NodeDirectories } from '../../src/cluster/directories/node-directories.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import { readableSnapshot } from '../../src/old-formats/format-2-snapshot.ts';
import { skipEntry } from '../../src/state-machine/commands/revision-skip.ts';
import { StateMachine } from '../../src/state-machine/state-machine.ts';
import type { Identity } from '../../src/storage/descriptions.ts';
import { readIdentity } from '../../src/storage/directory/identity.ts';
import type { FileSystem } from '../../src/storage/file-system/file-system.ts';
import { verifyLog } from '../../src/storage/index.ts';
import { type NodeContents, readContents } from '../../src/storage/node-contents.ts';
import { BackupReader } from '../../src/storage/snapshot/backup-file.ts';
import { sized, soak, test, times } from '../support/soak.ts';
import { expectedOf, segmentBytes, storedFiles } from './fixtures/stored.ts';

const directories = { n1: '/data/n1', n2: '/data/n2', n3: '/data/n3' };
const paths = Object.values(directories);

function diskWith(name: string): SimulatedDisk {
  const disk = new SimulatedDisk();
  for (const [path, bytes] of storedFiles(name)) {
    disk.makeDirectory(dirname(`/${path}`));
    using file = disk.open(`/${path}`, 'create');
    file.write(bytes, 0);
    file.sync();
    disk.syncDirectory(dirname(`/${path}`));
  }
  return disk;
}

/** Opens the cluster, and returns the directories of the nodes that may serve. */
function open(disk: FileSystem): string[] {
  const loadMachine = (): Promise<never> => Promise.reject(new Error('a store needs none'));
  const upgrade = { sessionsMax: 10_000, serialWindowMax: 65_536, loadMachine };
  const options = { directories, newClusterId: 'new', storage: { segmentBytes }, upgrade };
  const found = new NodeDirectories(options);
  for (const _ of found.admitAll(disk));
  return Object.entries(directories).flatMap(([id, path]) => (found.of(id)?.refusal ? [] : path));
}

interface State {
  readonly keys: object;
  readonly digest: string;
}

/** Caches states by snapshot and log contents, because most interruptions leave the same bytes. */
const knownStates = new Map<string, State>();

/** The state of a node after all of its log. */
function stateOf(disk: FileSystem, directory: string): State {
  const contents = readContents(disk, directory, readIdentity(disk, directory) as Identity);
  const payloads = Array.from(contents.entries(), ({ payload }) => payload);
  const key = Buffer.concat([...(contents.snapshot?.parts() ?? []), ...payloads]).toString(
    'latin1',
  );
  const state = knownStates.get(key) ?? applied(contents);
  knownStates.set(key, state);
  return state;
}

function applied({ snapshot, entries }: NodeContents): State {
  const machine = new StateMachine();
  if (snapshot !== undefined) {
    const intake = machine.restore();
    for (const bytes of snapshot.parts()) intake.write(bytes);
    intake.finish();
  }
  for (const entry of entries()) {
    const bytes = Buffer.from(entry.payload);
    machine.apply({ bytes, start: 0, end: bytes.length }, entry);
  }
  return { keys: Object.fromEntries(machine.entries()), digest: machine.digest() };
}

/** Yields the disk after a crash at each change that `action` makes. `all` means no power loss. */
function* cutsDuring(disk: SimulatedDisk, action: () => void): Generator<SimulatedDisk> {
  const states = [disk.clone()];
  disk.onChange = () => states.push(disk.clone());
  action();
  for (const [seed, state] of states.entries()) {
    for (const survival of ['all', 'none', 'some'] as const) {
      const left = state.clone();
      left.losePower(survival, new Prng(seed));
      yield left;
    }
  }
}

/** A disk on which one directory cannot be used. */
function without(disk: FileSystem, away: string): FileSystem {
  return failing(disk, 'EIO', (_call, path) => path.startsWith(away));
}

function failing(
  disk: FileSystem,
  code: string,
  fails: (call: 'write' | 'other', path: string) => boolean,
): FileSystem {
  const check = (call: 'write' | 'other', path: string): string => {
    if (fails(call, path)) throw Object.assign(new Error(code), { code });
    return path;
  };
  return {
    open: (path, mode) => {
      const file = disk.open(check(mode === 'create' ? 'write' : 'other', path), mode);
      return { ...file, write: (bytes, at) => check('write', path) && file.write(bytes, at) };
    },
    exists: (path) => disk.exists(path),
    rename: (from, to) => disk.rename(check('other', from), to),
    remove: (path) => disk.remove(check('other', path)),
    list: (path) => disk.list(check('other', path)),
    makeDirectory: (path) => disk.makeDirectory(check('other', path)),
    syncDirectory: (path) => disk.syncDirectory(check('other', path)),
  };
}

const killed = '015d181-killed';
const expected = expectedOf(killed);

soak('an upgrade that is interrupted at any disk change is completed by the next start', (t) => {
  const disk = diskWith(killed);
  let cuts = 0;

  for (const left of cutsDuring(disk, () => open(disk))) {
    cuts += 1;
    for (const path of paths) verifyLog(path, left);
    // No node may commit the upgrade while the earlier release could still run another node.
    const identities = paths.map((path) => readIdentity(left, path));
    const isCommitted = identities.some((identity) => identity?.formerClusterId !== undefined);
    t.false(isCommitted && identities.some((identity) => identity?.format === 1));
    t.deepEqual(open(left), paths);
    const states = paths.map((path) => stateOf(left, path));
    for (const state of states) t.deepEqual(state, { keys: expected, digest: states[0]?.digest });
    t.false(paths.some((path) => left.list(path).some((name) => name.endsWith('.staged'))));
  }

  t.true(cuts > 300, `${cuts} cuts`);
});

sized(
  'after any interruption, two nodes can complete the upgrade, and the third never serves a different state @slow',
  (t) => {
    const disk = diskWith(killed);
    let count = 0;

    for (const left of cutsDuring(disk, () => open(disk))) {
      count += 1;
      if (count % times(20, 1) !== 0) continue;
      const away = paths[Math.floor(count / 3) % 3] ?? '';
      t.is(open(without(left, away)).length, 2);
      const states = open(left).map((path) => stateOf(left, path));
      t.true(states.length >= 2);
      for (const state of states) t.deepEqual(state, { keys: expected, digest: states[0]?.digest });
    }
  },
);

test('an upgrade loses nothing if the disk fills up at any write, and completes once there is space @slow', (t) => {
  const original = diskWith(killed);
  const namesOn = (disk: FileSystem): string[][] => paths.map((path) => disk.list(path).sort());
  let failures = 0;

  for (let capacity = 0, isFull = true; isFull; capacity += 1) {
    const disk = original.clone();
    let left = capacity;
    try {
      open(failing(disk, 'ENOSPC', (call) => call === 'write' && --left < 0));
    } catch (error) {
      t.like(error, { code: 'RAFT_STORAGE_FAILED', details: { code: 'ENOSPC' } });
      failures += 1;
    }
    isFull = left < 0;
    // A failure while staging the new files removes them again.
    if (capacity < 15) t.deepEqual(namesOn(disk), namesOn(original));
    t.deepEqual(open(disk), paths);
    for (const path of paths) t.deepEqual(stateOf(disk, path).keys, expected);
  }

  t.true(failures > 20, `${failures} failures`);
});

soak(
  'an import that is interrupted at any disk change leaves all nodes with either the old or the new state',
  (t) => {
    const old = expectedOf('015d181-imported');
    const disk = diskWith('015d181-imported');
    open(disk);
    const reader = new BackupReader(diskWith('015d181-closed'), '/export.balsa');
    const backup = {
      name: reader.name,
      description: reader.description,
      byteLength: 0,
      next: skipEntry(reader.name, 0),
      ...readableSnapshot(reader),
    };
    const replace = (): void => {
      for (const _ of replaceWithBackup(disk, backup, {
        clusterId: 'next',
        directories,
        segmentBytes,
      }));
    };
    const seen = { old: 0, new: 0 };

    for (const left of cutsDuring(disk, replace)) {
      t.deepEqual(open(left), paths);
      const isNew = readIdentity(left, directories.n1)?.clusterId === 'next';
      seen[isNew ? 'new' : 'old'] += 1;
      const keys = isNew ? expectedOf('015d181-closed') : old;
      for (const path of paths) t.deepEqual(stateOf(left, path).keys, keys);
    }

    t.true(seen.old > 50 && seen.new > 50, JSON.stringify(seen));
  },
);
