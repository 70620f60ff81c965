/** `balsa migrate`: copies a store to another place, such as a real etcd, and verifies the copy. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { setting, type ValuesOf } from '../../benchmarks/benchmark.js';
import { count, counted } from '../../benchmarks/figures.js';
import type { LeaseId, Store } from '../client/store.js';
import { Cluster } from '../cluster/cluster.js';
import { openEtcdStore } from '../etcd/store.js';
import { flag, invalidOption, optional, text } from '../options.js';
import { type CommandMaker, exitCode } from './command.js';
import { define } from './definition.js';
import { createProgress } from './progress.js';
import { nodesIn, openRaw, snapshotBytesMax } from './snapshot.js';
import {
  type CopyOptions,
  type CopyResult,
  type CopySource,
  copyStore,
  type Totals,
  totalsOf,
} from './store-copy.js';
import type { Terminal } from './terminal.js';

const optionsFile = optional(text('a JSON file'));

const options = {
  from: setting('the source', text('a closed cluster, an exported snapshot, or etcd://HOST:PORT')),
  to: setting('the target', text('a directory, or etcd://HOST:PORT')),
  dryRun: setting('only say what would be done', flag(false)),
  replace: setting('make a target that has keys equal to the source', flag(false)),
  fromOptions: setting('options of openStore for the source', optionsFile),
  toOptions: setting('options of openStore for the target', optionsFile),
};

type Flags = ValuesOf<typeof options>;

export const migrateCommand: CommandMaker = define({
  name: 'migrate',
  summary: 'copy a store to a real etcd, or back',
  description:
    'Copies all keys of one revision, and compares count and digest afterwards. Keys with a ' +
    'lease keep the time that is left. Programs have to use the same codec as before.',
  options,
  examples: `
A copy that was interrupted goes on with --replace. Nobody else may write to the target meanwhile.

Examples:
  balsa migrate --from data --to etcd://10.0.0.1:2379,10.0.0.2:2379 --dry-run
  balsa migrate --from backup.balsa --to data
  balsa migrate --from data --to etcd://10.0.0.1 --to-options user.json
    # user.json: { "username": "app", "password": "…", "prefix": "app/" }`,
  run,
});

/** Revisions of the source mean nothing in the target. */
const warning =
  'revisions begin anew in the target: old fencing tokens and values of since are void there';

async function run(flags: Flags, terminal: Terminal): Promise<number> {
  const { from, to, dryRun: isDryRun, replace } = flags;
  const { stdout, stderr } = terminal;
  await using source = await openSource(from, optionsIn('--from-options', flags.fromOptions));
  if (isEtcd(to) && !isEtcd(from)) await checkKeysFitEtcd(source.store);
  // The values keep their codec, so the target must have it.
  const codec = source.store instanceof Cluster ? source.store.options.statedCodec : undefined;
  const given = { ...(codec && { codec }), ...optionsIn('--to-options', flags.toOptions) };
  await using target = await openTarget(flags, given);
  const keys = (await target?.count()) ?? 0;
  if (keys > 0 && !replace) {
    const expected = 'an empty one, or --replace, which makes it equal to the source';
    throw invalidOption('--to', `has ${counted(keys, 'key')}`, expected);
  }
  const { copied, found } = await copyAndVerify({ source, target, isDryRun }, terminal);
  stdout.write(`${summary(flags, copied)}\n`);
  if (found === undefined) return exitCode.ok;
  const { digest } = copied.source;
  if (found.digest === digest) {
    stdout.write(`verified: both have the same keys and values, digest ${digest}\n`);
    return exitCode.ok;
  }
  const why = 'somebody else writes to it, or the copy has failed';
  stderr.write(`${to} has digest ${found.digest}, and ${from} has ${digest}: ${why}\n`);
  return exitCode.failed;
}

/** Refuses before the first write, so that the target does not get half a copy. */
async function checkKeysFitEtcd(store: Store): Promise<void> {
  const foreign = [
    ['the empty key', { lte: '' }],
    ['a key that begins with the bytes ff ff ff', { prefix: Uint8Array.of(0xff, 0xff, 0xff) }],
  ] as const;
  for (const [what, range] of foreign) {
    if ((await store.count(range)) === 0) continue;
    const expected = 'only keys that a store on etcd accepts; move its value to another key';
    throw invalidOption('--from', `has ${what}`, expected);
  }
}

type Stores = Pick<CopyOptions, 'source' | 'target' | 'isDryRun'>;

async function copyAndVerify(
  stores: Stores,
  { stderr, signal }: Terminal,
): Promise<{ readonly copied: CopyResult; readonly found: Totals | undefined }> {
  using progress = createProgress(stderr);
  const surroundings = { signal, tell: progress.update };
  const copied = await copyStore({ ...stores, ...surroundings });
  const { target, isDryRun } = stores;
  if (target === undefined || isDryRun) return { copied, found: undefined };
  return { copied, found: await totalsOf(target, surroundings) };
}

function summary({ from, to, dryRun }: Flags, copied: CopyResult): string {
  const { source, revision, set, deleted, same } = copied;
  const { keys, bytes, leased, keyBytesMax, valueBytesMax } = source;
  return [
    `${from}: ${counted(keys, 'key')} at revision ${revision}, ${counted(leased, 'key')} with a ` +
      `lease, ${count(bytes)} bytes; at most ${keyBytesMax} in a key, ${count(valueBytesMax)} in ` +
      'a value',
    `${to}: ${count(set)} ${dryRun ? 'to set' : 'set'}, ${count(deleted)} ` +
      `${dryRun ? 'to delete' : 'deleted'}, ${count(same)} the same`,
    dryRun ? `nothing was written; ${warning}` : warning,
  ].join('\n');
}

/** `http://…` and `HOST:PORT` match, too. Otherwise balsa would treat them as directories. */
const isEtcd = (place: string): boolean => /^etcd:|^\w{2,}:\/\/|^[^/]+:\d+$/.test(place);

/** Values are copied as they are, whatever codec programs use. */
const asTheyAre = { codec: 'bytes' } as const;

async function openSource(from: string, given: object): Promise<CopySource & AsyncDisposable> {
  if (isEtcd(from)) {
    const store = await openEtcdStore(from, { ...given, ...asTheyAre });
    return sourceOf(store, (leaseId) => store.timeLeftOf(leaseId));
  }
  const found = statSync(from, { throwIfNoEntry: false });
  if (found === undefined) throw invalidOption('--from', `names ${from}`, 'something that exists');
  const cluster = found.isDirectory()
    ? await openDirectory(from, given)
    : await openRaw({ size: 1, snapshotBytesMax, ...given, restoreFrom: from });
  if (cluster === undefined) {
    throw invalidOption('--from', `names ${from}`, 'a directory that has a cluster');
  }
  let leases: Promise<ReadonlyMap<LeaseId, number>> | undefined;
  return sourceOf(cluster, async (leaseId) => {
    leases ??= cluster.waitForLeader().then((leader) => cluster.leases(leader));
    return (await leases).get(leaseId) ?? 0;
  });
}

function sourceOf(
  store: Store,
  timeLeftOf: CopySource['timeLeftOf'],
): CopySource & AsyncDisposable {
  return { store, timeLeftOf, [Symbol.asyncDispose]: () => store.close() };
}

/** A dry run makes no cluster, so it may have no target. */
async function openTarget({ to, dryRun }: Flags, given: object): Promise<Store | undefined> {
  // A lost member shall not end a long copy.
  if (isEtcd(to)) return await openEtcdStore(to, { exactlyOnce: true, ...given, ...asTheyAre });
  const known = existsSync(to) ? await openDirectory(to, given) : undefined;
  if (known || dryRun) return known;
  return await openRaw({ ...given, dataDir: to });
}

/** The cluster in a directory, if there is one. */
async function openDirectory(dataDir: string, given: object): Promise<Cluster | undefined> {
  const [{ identity } = {}] = nodesIn(dataDir);
  if (identity === undefined) return undefined;
  const { nodes } = identity;
  return await openRaw({ snapshotBytesMax, ...given, dataDir, nodes });
}

function optionsIn(option: string, file: string | undefined): object {
  if (file === undefined) return {};
  try {
    return JSON.parse(readFileSync(file, 'utf8')) as object;
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw invalidOption(option, `cannot be read (${why})`, 'a JSON file with options', cause);
  }
}
