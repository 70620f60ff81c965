/**
 * Implements `balsa migrate`, which copies all keys from one store to another, typically between an
 * embedded cluster and etcd.
 *
 * The source is a data directory, an exported snapshot or an etcd. The target is a data directory
 * or an etcd, and must be empty unless `--replace` is given. This file opens both stores, and
 * `store-copy.ts` copies the values as raw bytes. Afterwards the target is read back and its digest
 * is compared with the source's. Revisions and custom state machines are not carried over.
 */

import { existsSync, statSync } from 'node:fs';
import type { CodecName } from '../../../api/codec.ts';
import type { LeaseId, Store } from '../../../api/store.ts';
import { count, counted } from '../../../base/format/figures.ts';
import { isAddress } from '../../../base/options/address.ts';
import { flag, optional, optionError, text } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { clusterIn } from '../../../cluster/directories/stored-cluster.ts';
import type { ClusterOptions } from '../../../cluster/public-options.ts';
import { openEtcdStore } from '../../../etcd/store.ts';
import { dataFormat } from '../../../storage/format.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { checkEtcdUrl } from '../../etcd-url.ts';
import { largestStore, openDirectory, openExclusively, openRaw } from '../../open-directory.ts';
import { readOptionsFile } from '../../options-file.ts';
import { createProgress } from '../../terminal/progress.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { countAll } from '../store/all-keys.ts';
import {
  type CopyOptions,
  type CopyResult,
  type CopySource,
  copyCallOptions,
  copyStore,
  type Totals,
  totalsOf,
} from './store-copy.ts';

const optionsFile = optional(text('a JSON file'));

const options = {
  from: setting(
    'the store to copy from',
    text('a data directory, a backup file, or etcd://HOST:PORT'),
  ),
  to: setting('the store to copy to', text('a data directory or etcd://HOST:PORT')),
  dryRun: setting('report what would be copied, without writing anything', flag(false)),
  replace: setting(
    'allow a non-empty target, and overwrite or delete its keys to match the source',
    flag(false),
  ),
  fromOptions: setting('openStore() options for the source', optionsFile),
  toOptions: setting('openStore() options for the target', optionsFile),
};

type Flags = ValuesOf<typeof options>;

export const migrateCommand: CommandMaker = define({
  name: 'migrate',
  summary: 'copy a store to etcd, or from etcd to a data directory',
  description:
    'Copies all keys from one store to another as of a single revision, then verifies the copy ' +
    'by comparing key counts and digests. Keys with a lease keep their remaining TTL. Values ' +
    'are not re-encoded, so applications must keep using the same codec.',
  options,
  examples: `
Examples:
  balsa migrate --from data --to etcd://10.0.0.1:2379,10.0.0.2:2379 --dry-run
  balsa migrate --from backup.balsa --to data
  balsa migrate --from data --to etcd://10.0.0.1 --to-options user.json
    # user.json: { "username": "app", "password": "…", "prefix": "app/" }

The source may be in use, or be opened, during the copy. The copy contains every
write that was acknowledged before the command started, but possibly no later
ones, so stop your application before you switch it to the target. If the
application changes more data during the copy than its history holds
(historyBytesMax), the command fails with RAFT_COMPACTED.

A target directory must not be open, and no other client may write to the target
during the copy. Without --replace, the command fails rather than overwrite or
delete a key that another client has written. Use --replace to resume an
interrupted copy.

A target directory accepts values of up to 512 KiB, unless --to-options sets a
higher valueBytesMax. --dry-run prints the size of the largest value. If the
target is etcd and the source has a key that etcd cannot store (the empty key,
or one that starts with the bytes ff ff ff), the command fails before it writes
anything.

A key with a TTL or a lease is copied with its remaining time as its TTL, which
etcd rounds up. That time keeps running while the source is a closed directory
or a backup file. The verification skips these keys, because they can expire at
any moment.

Idempotency records are copied, except those of commands to custom state
machines. Locks and the state of custom state machines are not copied. Revisions
are not copied either, so old fencing tokens and 'since' revisions are not valid
in the target.`,
  run,
});

/** Printed after every copy, because the source's revisions have no meaning in the target. */
const warning =
  'Revisions are not copied, ' +
  "so old fencing tokens and 'since' revisions are not valid in the target.";

async function run(flags: Flags, terminal: Terminal): Promise<number> {
  const { from, to, dryRun: isDryRun, replace } = flags;
  const { stdout, stderr } = terminal;
  const fromOptions = await readOptionsFile('--from-options', flags.fromOptions);
  const toOptions = await readOptionsFile('--to-options', flags.toOptions);
  await using source = await openSource(flags, fromOptions, terminal.signal);
  if (source.hasMachines)
    stderr.write(`${from} has a custom state machine, which is not copied.\n`);
  if (isAddress(to) && !isEtcd(from)) await checkKeysFitEtcd(source.store);
  // Values are not re-encoded, so the target must use the source's codec.
  const { codec } = source;
  await using opened = await openTarget(flags, { ...(codec && { codec }), ...toOptions });
  const target = opened?.store;
  if (!replace) await assertEmpty(target);
  const stores = { source, target, isDryRun, mayReplace: replace };
  const { copied, found } = await copyAndVerify(stores, terminal);
  stdout.write(`${summary(flags, copied)}\n`);
  if (found === undefined) return exitCode.ok;
  const { digest } = copied.source;
  if (found.digest === digest) {
    if (copied.source.keys === 0) stderr.write(`${from} has no keys, so nothing was copied.\n`);
    stdout.write(`Verified: both stores have the same keys and values (digest ${digest}).\n`);
    return exitCode.ok;
  }
  stderr.write(
    `Verification failed: ${to} has digest ${found.digest}, but ${from} has digest ${digest}. ` +
      'Either another client is writing to the target, or the copy failed.\n',
  );
  return exitCode.failed;
}

/**
 * Rejects a source with keys that balsa's etcd engine does not accept. The check runs before the
 * first write, so that the target is not left with a partial copy.
 */
async function checkKeysFitEtcd(store: Store): Promise<void> {
  const foreign = [
    ['the empty key', { lte: '' }],
    ['a key that starts with the bytes ff ff ff', { prefix: Uint8Array.of(0xff, 0xff, 0xff) }],
  ] as const;
  for (const [what, range] of foreign) {
    if ((await store.count(range)) === 0) continue;
    const message =
      `The source (--from) contains ${what}, which balsa cannot store in etcd. ` +
      'Move its value to another key first.';
    throw optionError('--from', message);
  }
}

type Stores = Pick<CopyOptions, 'source' | 'target' | 'isDryRun' | 'mayReplace'>;

async function copyAndVerify(
  stores: Stores,
  { stderr, signal }: Terminal,
): Promise<{ readonly copied: CopyResult; readonly found: Totals | undefined }> {
  using progress = createProgress(stderr);
  const environment = { signal, reportProgress: progress.update };
  const copied = await copyStore({ ...stores, ...environment });
  const { target, isDryRun } = stores;
  if (target === undefined || isDryRun) return { copied, found: undefined };
  return { copied, found: await totalsOf(target, environment) };
}

function summary({ from, to, dryRun }: Flags, copied: CopyResult): string {
  const { source, revision, set, deleted, same } = copied;
  const { keys, bytes, leased, keyBytesMax, valueBytesMax } = source;
  return [
    `${from}: ${counted(keys, 'key')} at revision ${revision} (${count(leased)} with a lease), ` +
      `${counted(bytes, 'byte')} in total, largest key ${counted(keyBytesMax, 'byte')}, ` +
      `largest value ${counted(valueBytesMax, 'byte')}`,
    `${to}: ${counted(set, 'key')} ${dryRun ? 'to set' : 'set'}, ${count(deleted)} ` +
      `${dryRun ? 'to delete' : 'deleted'}, ${count(same)} unchanged`,
    dryRun ? `This was a dry run, so nothing was written.\n${warning}` : warning,
  ].join('\n');
}

/**
 * Whether `--from` names an etcd. A source is never created, so an existing path counts as a path
 * even if its name looks like an address, as a time of day does.
 */
function isEtcd(from: string): boolean {
  return isAddress(from) && (from.startsWith('etcd:') || !existsSync(from));
}

/** Opens a store without decoding its values, whichever codec the applications use. */
const rawBytes = { codec: 'bytes' } as const;

/** An open source store. Disposing of this object closes the store. */
interface OpenedSource extends CopySource, AsyncDisposable {
  /** The codec of the values, or `undefined` if the source does not record it. */
  readonly codec?: CodecName | undefined;
  readonly hasMachines?: boolean;
}

async function openSource(
  { from, dryRun }: Flags,
  given: ClusterOptions,
  signal: AbortSignal,
): Promise<OpenedSource> {
  if (isEtcd(from)) {
    const store = await openEtcdStore(checkEtcdUrl('--from', from), { ...given, ...rawBytes });
    return { ...closing(store), timeLeftOf: (leaseId) => store.timeLeftOf(leaseId) };
  }
  const found = statSync(from, { throwIfNoEntry: false });
  if (found === undefined)
    throw optionError('--from', `The source ${from} (--from) does not exist.`);
  if (!found.isDirectory()) return await openExport(from, given);
  const stored = clusterIn(from);
  if (stored === undefined) {
    throw optionError(
      '--from',
      `The source directory ${from} (--from) does not contain a cluster.`,
    );
  }
  const onCopy = dryRun || Object.keys(given).length > 0 ? given : undefined;
  const operator = await openDirectory(from, 'read', {
    ...copyCallOptions,
    isRaw: true,
    onCopy,
    signal,
  });
  const { store } = operator;
  const timeLeftOf = (leaseId: LeaseId): Promise<number> => store.timeLeftOf(leaseId);
  const { codec = given.codec, hasMachines } = stored;
  const holdHistory = (): Disposable => store.hold(0);
  return { ...closing(store, operator), timeLeftOf, holdHistory, codec, hasMachines };
}

/** Opens an exported snapshot by restoring it into a temporary single-node cluster. */
async function openExport(file: string, given: ClusterOptions): Promise<OpenedSource> {
  const cluster = await openRaw({ ...largestStore(), size: 1, ...given, restoreFrom: file });
  let leases: Promise<ReadonlyMap<LeaseId, number>> | undefined;
  const timeLeftOf = async (leaseId: LeaseId): Promise<number> => {
    leases ??= cluster.waitForLeader().then((leader) => cluster.leases(leader));
    return (await leases).get(leaseId) ?? 0;
  };
  const { statedCodec: codec, machines } = cluster.options;
  return { ...closing(cluster), timeLeftOf, codec, hasMachines: Object.keys(machines).length > 0 };
}

/** An open store. Disposing of this object closes the store. */
interface OpenedStore extends AsyncDisposable {
  readonly store: Store;
}

function closing(store: Store, owner: AsyncDisposable = store): OpenedStore {
  return { store, [Symbol.asyncDispose]: async () => await owner[Symbol.asyncDispose]() };
}

/**
 * Opens the target, and creates its cluster if necessary. A dry run creates nothing, so it resolves
 * to `undefined` if the target does not exist yet.
 */
async function openTarget(flags: Flags, given: object): Promise<OpenedStore | undefined> {
  const { to, dryRun, replace } = flags;
  if (isAddress(to)) {
    checkEtcdUrl('--to', to);
    return closing(await openEtcdStore(to, { ...given, ...rawBytes }));
  }
  const stored = clusterIn(to);
  const trial = { isRaw: true, onCopy: given };
  if (dryRun) return stored && (await openDirectory(to, 'try', trial));
  if (stored && !replace && stored.format < dataFormat) {
    // Opening the target would upgrade its format, so first check on a copy that it is empty. A
    // target that is rejected must stay unchanged.
    await using copy = await openDirectory(to, 'try', trial);
    await assertEmpty(copy.store);
  }
  return closing(await openExclusively(to, given));
}

/** Rejects with `RAFT_INVALID_OPTION` unless the target is empty. */
async function assertEmpty(target: Store | undefined): Promise<void> {
  const keys = target ? await countAll(target) : 0;
  if (keys === 0) return;
  const message =
    `The target (--to) already contains ${counted(keys, 'key')}. Use an empty target, or add ` +
    '--replace to overwrite its contents with those of the source.';
  throw optionError('--to', message);
}
