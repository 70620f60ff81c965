/**
 * Tests `identity.json`, which binds a data directory to one node and records the names of its
 * custom state machines. In the titles, `{}` maps the key of each state machine to its name, and
 * 'taken' means that the directory is accepted.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { isRaftError } from '../../src/base/errors.ts';
import { SimulatedDisk } from '../../src/lab/sim/disk/simulated-disk.ts';
import type { Identity, MachineNames } from '../../src/storage/descriptions.ts';
import {
  readIdentity,
  recordStartInIdentity,
  writeIdentity,
} from '../../src/storage/directory/identity.ts';
import { nodeFileSystem } from '../../src/storage/file-system/file-system.ts';
import { directoryOf } from '../support/directory.ts';

const none: MachineNames = {};
const nameless: MachineNames = { '': '' };
const first: MachineNames = { '': 'counter 1' };
const second: MachineNames = { '': 'counter 2' };
const jobs: MachineNames = { jobs: '' };
const both: MachineNames = { '': 'counter 1', jobs: 'jobs 1' };

function bootstrappedDirectory(t: ExecutionContext): string {
  const directory = directoryOf(t);
  const identity = { format: 1, clusterId: 'c', nodeId: 'n1', nodes: ['n1'] } as const;
  writeIdentity(nodeFileSystem, directory, { ...identity, state: 'founded' });
  return directory;
}

function claims(directory: string, machines: MachineNames): string {
  try {
    recordStartInIdentity(nodeFileSystem, directory, machines);
    return 'taken';
  } catch (error) {
    return isRaftError(error) ? error.code : String(error);
  }
}

const pairs: readonly (readonly [MachineNames, MachineNames, string])[] = [
  [none, none, 'taken'],
  [none, nameless, 'taken'],
  [none, both, 'taken'],
  [nameless, none, 'RAFT_WRONG_MACHINE'],
  [nameless, nameless, 'taken'],
  [nameless, first, 'taken'],
  [nameless, jobs, 'RAFT_WRONG_MACHINE'],
  [first, none, 'RAFT_WRONG_MACHINE'],
  [first, nameless, 'RAFT_WRONG_MACHINE'],
  [first, first, 'taken'],
  [first, second, 'RAFT_WRONG_MACHINE'],
  [first, both, 'taken'],
  [jobs, both, 'taken'],
  [both, first, 'RAFT_WRONG_MACHINE'],
];

for (const [owner, comer, expected] of pairs) {
  const [had, has] = [owner, comer].map((machines) => JSON.stringify(machines));
  test(`a directory that recorded the state machines ${had}, when opened with ${has}, gives ${expected}`, (t) => {
    const directory = bootstrappedDirectory(t);
    t.is(claims(directory, owner), 'taken');
    const before = readIdentity(nodeFileSystem, directory);

    t.is(claims(directory, comer), expected);

    const machines = expected === 'taken' ? comer : owner;
    t.deepEqual(readIdentity(nodeFileSystem, directory), { ...before, machines } as Identity);
  });
}

test('an identity file in an unknown, newer format is rejected with RAFT_STORAGE_NEWER', (t) => {
  const directory = bootstrappedDirectory(t);
  const path = join(directory, 'identity.json');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/"format": \d+/, '"format": 63'));

  t.is(claims(directory, none), 'RAFT_STORAGE_NEWER');
});

test('an identity file with any one bit flipped is either read unchanged or reported as corrupt @slow', (t) => {
  const disk = new SimulatedDisk();
  const nodes = ['n1', 'n2', 'n3'];
  disk.makeDirectory('/n1');
  writeIdentity(disk, '/n1', { format: 1, clusterId: 'c', nodeId: 'n1', nodes, state: 'founded' });
  const sound = readIdentity(disk, '/n1');
  using file = disk.open('/n1/identity.json', 'existing');

  for (let bit = 0; bit < 8 * file.size(); bit += 1) {
    const damaged = disk.clone();
    damaged.damage('/n1/identity.json', bit >> 3, 1 << (bit & 7));
    try {
      t.deepEqual(readIdentity(damaged, '/n1'), sound);
    } catch (error) {
      t.like(error, { code: 'RAFT_STORAGE_CORRUPT', details: { file: '/n1/identity.json' } });
    }
  }
});
