/**
 * Runs an old release's tests of the public API against this checkout's package:
 * node test/releases/old-tests/run.ts COMMIT [FOLDER...]
 *
 * They are the tests of its `npm test`. They check everything except the wording of messages,
 * after the changelog's upgrade steps have been applied to them (`exceptions.ts`).
 */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildRelease } from '../checkout.ts';
import { exceptions } from './exceptions.ts';
import { redirectTests } from './redirect.ts';
import { upgradeTests } from './upgrade.ts';
import { ignoreWordingIn } from './wording.ts';

const [commit, ...folders] = process.argv.slice(2);
const older = buildRelease(commit);
upgradeTests(older);
ignoreWordingIn(older);
const files = (await redirectTests(older))
  .filter((file) => !file.includes('.soak.'))
  .filter((file) => folders.length === 0 || folders.some((folder) => file.startsWith(folder)));
if (files.length === 0) throw new RangeError(`${commit} has no such test of public names`);

// Otherwise its ava may build its own package again.
writeFileSync(join(older, 'build.js'), '');

console.log(`${files.length} test files of ${commit} run against this package`);
const others = Object.values(exceptions).flatMap((titles) =>
  titles.map((one) => `--match=!${one}`),
);
const { status } = spawnSync(process.execPath, ['node_modules/.bin/ava', ...others], {
  cwd: older,
  env: { ...process.env, BALSA_ONLY: files.join() },
  stdio: 'inherit',
});
process.exitCode = status ?? 1;
