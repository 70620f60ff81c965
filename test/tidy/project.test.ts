/**
 * Tests the project conventions from docs/internals/tests.md and ci.md that are not about the text
 * of a source file.
 */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import test from 'ava';

const root = new URL('../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');

/** The paths of the folders in a folder. Each ends in a slash. */
function foldersIn(folder: string): string[] {
  return readdirSync(new URL(folder, root), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => `${folder}${name}/`);
}

test('every dependency has an exact version', (t) => {
  const wanted = ['', ...foldersIn('test/projects/')].flatMap((folder) => {
    const { dependencies, devDependencies } = JSON.parse(read(`${folder}package.json`));
    return Object.entries({ ...dependencies, ...devDependencies });
  });

  const inexact = wanted.filter(
    ([, version]) => !/^(?:npm:.+@)?\d+\.\d+\.\d+(?:-\S+)?$/.test(version),
  );

  t.true(wanted.some(([name]) => name === 'ava'));
  t.deepEqual(inexact, []);
});

test('every module is in the code map of ARCHITECTURE.md', (t) => {
  const page = read('ARCHITECTURE.md');
  const modules = ['src/', 'src/base/', 'src/features/', 'src/lab/'].flatMap(foldersIn);

  const missing = modules.filter((folder) => !page.includes(`\`${folder}`));

  t.true(modules.includes('src/raft/'));
  t.deepEqual(missing, []);
});

test('package.json and tsconfig.json list the same entry points as build/entries.ts', (t) => {
  const { status, stderr } = spawnSync(process.execPath, ['build/write-entries.ts', '--check']);

  t.deepEqual([status, String(stderr)], [0, '']);
});

/** The folders of `test/releases/stored/`. A new folder gets a line, and no line ever changes. */
const storedChecksums = {
  '015d181-closed': 'c885c32a70ff5d52',
  '015d181-imported': '23b3739bbea5824d',
  '015d181-killed': '36ef501e2579a1b3',
  '015d181-machine': 'c542f6e3ef2bf9c4',
  '015d181-machine-imported': 'a8741c2ed9be1fd2',
  '059256b-limits': 'bda799583c3f6257',
  '059256b-named': '764935b6c87cf4f4',
  '30e91bd-closed': '301abafce9bc9e2b',
  '30e91bd-refused': 'bd6ff590c83d0f05',
  '8a61e6b-json': '0667c400eb035dc1',
  '8a61e6b-rewritten': '2ce205a9d166f7d5',
  '93bf763-replayed': '792d87ca0a0efc34',
  'd097711-closed': 'd7d64bbe2ba87ad5',
  'd097711-machine-killed': '51a3a9cae1f1422b',
  'd097711-results-killed': 'fd58d8007e7bbb14',
  'd097711-results-lagging': '053b8758eca6eaf5',
  'f4595cf-buffers': '86554a1e51ace938',
  'f4595cf-closed': '3b14314e3d3f54e4',
  'f4595cf-imported': 'cdb0687d380cbe5a',
  'f4595cf-machine-imported': '6375e58cf46e1924',
  'f8e6013-deferred': '6e9e577944b42cf7',
  'f8e6013-submitted': '5eb254cb3dd5795b',
};

/** Returns a checksum of the names and contents of all files below a folder. */
function checksumOf(folder: URL): string {
  const hash = createHash('sha256');
  const paths = readdirSync(folder, { recursive: true }).map((path) => path.replaceAll('\\', '/'));
  for (const path of paths.sort()) {
    const file = new URL(path, folder);
    if (statSync(file).isFile()) hash.update(path).update(readFileSync(file));
  }
  return hash.digest('hex').slice(0, 16);
}

// Regenerated files would open trivially, and prove nothing about an earlier release.
test('the stored data of earlier releases in test/releases/stored/ still has its original checksums', (t) => {
  const found = foldersIn('test/releases/stored/').map((folder) => [
    folder.split('/').at(-2),
    checksumOf(new URL(folder, root)),
  ]);

  t.deepEqual(Object.fromEntries(found), storedChecksums);
});
