/**
 * Divides the test files into groups that each share a process.
 *
 * A process needs a second to load and compile balsa, which is longer than most files need for
 * their tests. AVA therefore runs one generated file per folder, which loads the others.
 */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../', import.meta.url));

const kinds = {
  quick: /(?<!\.soak)\.test\.ts$/,
  soak: /\.(?:soak|both)\.test\.ts$/,
};

/** In soak runs, these folders take so long that each of their subfolders is a group. */
const largeFolders = ['cli', 'cluster', 'lab'];

/**
 * Outside soak runs, these folders share a process, because they run the same code or their tests
 * take less time than starting a process.
 */
const joinedFolders = {
  core: ['network', 'protocol', 'raft', 'replica'],
  features: ['features', 'generated'],
  store: ['api', 'state-machine'],
  modules: [
    'base',
    'benchmarks',
    'docs',
    'host',
    'mutation',
    'old-formats',
    'package',
    'runner',
    'support',
    'tidy',
    'web',
  ],
};

/** Files that get a separate process. */
const alone = [
  // These change the state of their process permanently.
  /^docs\/reference\./,
  /^cli\/directories\/node-directory\./,
  // These measure their process's memory, which leftovers from other tests would distort.
  /^client\/removed-nodes\./,
  /^cluster\/limits\/(?:resident|writable-memory)\./,
  // These keep working, or keep an etcd running, until their process exits.
  /^api\/virtual-store\./,
  /^(?:etcd\/.*|generated\/etcd)\.soak\./,
  // This keeps a core busy for a long time, in other processes.
  /^state-machine\/get-model\//,
  // This runs the store's suite four times, and keeps an etcd running.
  /^host\/runtimes\//,
  // Each builds whole applications, so CI can give it to another part.
  /^package\/(?:next|next-example|nitro)\./,
];

/** Files that get a separate process only in soak runs. */
const aloneInSoak = [
  // They would share the stores of features/adapters/stores.ts.
  /^features\/adapters\/.*\.both\./,
  // This would make its group the last one to finish.
  /^package\/package\./,
];

/**
 * Throws unless `mode` is a soak mode or `undefined`, so that a typo cannot select other tests.
 * @param {string | undefined} mode
 * @returns {string | undefined}
 */
export function checkMode(mode) {
  if (mode === undefined || ['1', 'full', 'failed'].includes(mode)) return mode;
  throw new RangeError(`BALSA_SOAK is '${mode}'; expected 1, full or failed. Else unset it.`);
}

/**
 * Returns the name of a file's group.
 * @param {string} path Below test/.
 * @param {string} [mode] The soak mode.
 * @returns {string}
 */
export function groupOf(path, mode) {
  const patterns = mode === undefined ? alone : [...alone, ...aloneInSoak];
  if (patterns.some((pattern) => pattern.test(path))) return path.replace(/\.test\.ts$/, '');
  const [top, next] = path.split('/');
  if (mode !== undefined && top === 'features') return `${top}/${next}`;
  if (mode !== undefined) return largeFolders.includes(top) ? dirname(path) : top;
  const joined = Object.keys(joinedFolders).find((name) => joinedFolders[name].includes(top));
  return joined ?? /^lab\/(?:sim|test)\b/.exec(path)?.[0] ?? top;
}

/**
 * Returns the files to run. Throws if a name in `only` matches none, which would pass silently.
 * @param {readonly string[]} paths Below test/.
 * @param {{ mode?: string, only?: string }} command
 * @returns {string[]}
 */
export function filesOf(paths, { mode, only = '' }) {
  const kind = mode === undefined ? kinds.quick : kinds.soak;
  const files = paths.filter((path) => kind.test(path));
  const starts = only.split(',');
  const stranger = starts.find((start) => !files.some((path) => path.startsWith(start)));
  if (stranger !== undefined) {
    throw new RangeError(`BALSA_ONLY: this command runs no file in test/${stranger}`);
  }
  return files.filter((path) => starts.some((start) => path.startsWith(start))).sort();
}

/**
 * All paths below test/.
 * @returns {string[]}
 */
export function testPaths() {
  const paths = readdirSync(`${root}test`, { recursive: true, encoding: 'utf8' });
  return paths.map((path) => path.replaceAll('\\', '/'));
}

/**
 * Returns the files to run, by group.
 * @param {readonly string[]} paths Below test/.
 * @param {{ mode?: string, only?: string }} command
 * @returns {Map<string, string[]>}
 */
export function groupsOf(paths, command) {
  const groups = new Map();
  for (const path of filesOf(paths, command)) {
    const group = groupOf(path, command.mode);
    groups.set(group, [...(groups.get(group) ?? []), path]);
  }
  return groups;
}

/**
 * Writes the file of each group. Returns their paths.
 * @param {{ mode?: string, only?: string }} command
 * @returns {string[]}
 */
export function writeGroups(command) {
  const groups = groupsOf(testPaths(), command);
  // Another command may run at the same time, with other files in the same groups.
  const folder = `.cache/groups/${hash('sha1', JSON.stringify(command)).slice(0, 12)}`;
  return Array.from(groups, ([name, files]) => {
    const path = `${folder}/${name}.js`;
    const runner = JSON.stringify(new URL('shared-process.ts', import.meta.url));
    const text = `import { load } from ${runner};\nawait load(${JSON.stringify(files)});\n`;
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, text);
    return path;
  });
}
