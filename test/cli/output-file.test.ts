/** Tests `checkOutputFile()`, which verifies up front that an output path is writable. */
import { readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { checkOutputFile } from '../../src/cli/output-file.ts';
import { directoryOf } from '../support/directory.ts';

test('the check leaves no file behind, and keeps a symlink whose target does not exist yet', async (t) => {
  const directory = directoryOf(t);
  symlinkSync('today.html', join(directory, 'latest.html'));
  symlinkSync('missing/today.html', join(directory, 'broken.html'));

  await checkOutputFile('--html', join(directory, 'new.html'));
  await checkOutputFile('--html', join(directory, 'latest.html'));
  const broken = checkOutputFile('--html', join(directory, 'broken.html'));

  await t.throwsAsync(broken, { code: 'RAFT_INVALID_OPTION' });
  t.deepEqual(readdirSync(directory).sort(), ['broken.html', 'latest.html']);
});
