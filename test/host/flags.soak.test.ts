/**
 * Tests that a cluster either works under restrictive Node.js flags, or fails with an error that
 * says what to do.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { directoryOf } from '../support/directory.ts';
import { runProgram } from './program.ts';

const isStable = process.allowedNodeEnvironmentFlags.has('--permission');
const permission = [isStable ? '--permission' : '--experimental-permission', '--allow-fs-read=*'];

const working: readonly (readonly string[])[] = [
  ['--frozen-intrinsics', '--disallow-code-generation-from-strings', '--disable-proto=throw'],
  [...permission, '--allow-worker'],
];

for (const flags of working) {
  test.serial(`a cluster works under ${flags.join(' ')}`, async (t) => {
    t.is(await runProgram('one-write', [], { flags }), '1');
  });
}

test.serial(
  'without permission to start threads, the error mentions --allow-worker, and threads: 0 works',
  async (t) => {
    const printed = await runProgram('one-write', [], { flags: permission });

    t.regex(printed, /^RAFT_WORKER_FAILED .* --allow-worker\.$/);
    t.is(await runProgram('one-write', ['{ "threads": 0 }'], { flags: permission }), '1');
  },
);

test.serial(
  'under the permission model, a dataDir is rejected immediately and is not created',
  async (t) => {
    const dataDir = join(directoryOf(t), 'data');
    const flags = [...permission, '--allow-worker', '--allow-fs-write=*'];

    const printed = await runProgram('one-write', [JSON.stringify({ dataDir })], { flags });

    t.regex(printed, /^RAFT_STORAGE_FAILED .* blocks fsync.* without --permission/);
    t.false(existsSync(dataDir));
  },
);
