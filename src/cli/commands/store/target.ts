/**
 * Defines the flags that select the store a CLI command works on (its "target"), and opens that
 * store. The target is either an embedded cluster (`--data-dir`), running or closed, or an etcd
 * (`--store`).
 *
 * `openTarget` returns values as raw bytes, and is used by the commands in this directory: `get`,
 * `set`, `delete`, `keys`, `watch` and `lock`. They convert keys with `key-argument.ts`, and values
 * with `value-json.ts` and `value-input.ts`. `openDecoded` returns decoded values, for
 * `balsa queue` and `balsa cache`.
 */

import { type CodecName, codecOption } from '../../../api/codec.ts';
import type { Store } from '../../../api/store.ts';
import {
  checkOption,
  flag,
  integer,
  optional,
  optionError,
  text,
} from '../../../base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../../base/options/setting.ts';
import { storedClusterIn } from '../../../cluster/directories/stored-cluster.ts';
import { openEtcdStore } from '../../../etcd/store.ts';
import { codecOfBytes } from '../../../lab/values/value-json.ts';
import { checkCodec } from '../../../storage/directory/identity.ts';
import { checkEtcdUrl } from '../../etcd-url.ts';
import { type OpenedDirectory, openDirectory } from '../../open-directory.ts';
import { readOptionsFile } from '../../options-file.ts';

export const targetFlags: {
  readonly dataDir: Setting<string | undefined>;
  readonly store: Setting<string | undefined>;
  readonly storeOptions: Setting<string | undefined>;
  readonly timeoutMs: Setting<number>;
} = {
  dataDir: setting(
    'the data directory of a running or closed cluster',
    optional(text('a directory')),
  ),
  store: setting(
    'the etcd cluster to use instead of --data-dir',
    optional(text('etcd://HOST:PORT')),
  ),
  storeOptions: setting('openStore() options for --store', optional(text('a JSON file'))),
  timeoutMs: setting(
    'timeout for each request, in milliseconds',
    integer({ min: 1, max: 86_400_000, default: 5_000 }),
  ),
};

export const codecFlag: Setting<CodecName | undefined> = setting(
  'the codec of the values, if the store does not record it',
  optional(codecOption),
);

export const upgradeFlag: Setting<boolean> = setting(
  'upgrade a closed data directory from an earlier release, which can then no longer open it',
  flag(false),
);

export type TargetFlags = ValuesOf<typeof targetFlags> & {
  readonly codec?: CodecName | undefined;
  readonly upgrade?: boolean;
};

/** An open store. Disposing of this object closes the store. */
export interface OpenedTarget
  extends Pick<OpenedDirectory, 'isCopy' | 'outdated'>,
    AsyncDisposable {
  /** The store, which reads and writes values as raw bytes. */
  readonly store: Store;
  /** The codec of the values, or `undefined` if it is neither recorded nor given by the user. */
  readonly codec: CodecName | undefined;
}

/**
 * Opens the store that the flags name, with values as raw bytes. `use` determines how a closed
 * directory is opened (see `open-directory.ts`).
 */
export async function openTarget(
  flags: TargetFlags,
  use: 'read' | 'hold' | 'write',
  signal: AbortSignal,
): Promise<OpenedTarget> {
  const place = placeOf(flags);
  if (flags.store !== undefined) return await openEtcd(place, flags);
  const { timeoutMs, upgrade: mayUpgrade = false } = flags;
  const stored = storedClusterIn(place);
  checkCodec(stored.codec, flags.codec, place);
  const opened = await openDirectory(place, use, { timeoutMs, mayUpgrade, signal, isRaw: true });
  return { ...opened, codec: stored.codec ?? flags.codec };
}

/**
 * Opens the store with its codec, for commands that need decoded values. If the codec is not
 * recorded, the first value under `prefix` is sampled to distinguish balsa's codec from JSON.
 */
export async function openDecoded(
  flags: TargetFlags,
  { use, prefix }: { readonly use: 'read' | 'write'; readonly prefix: string },
  signal: AbortSignal,
): Promise<{ readonly store: Store } & AsyncDisposable> {
  const place = placeOf(flags);
  const sampled = async (): Promise<CodecName> => {
    await using raw = await openTarget(flags, 'read', signal);
    for await (const { value } of raw.store.entries<Uint8Array>({ prefix }, { limit: 1, signal })) {
      return codecOfBytes(value);
    }
    return raw.codec ?? 'balsa';
  };
  if (flags.store !== undefined) return await openEtcd(place, flags, await sampled());
  // A store without a recorded codec would default to balsa's, so open it raw if the sample
  // differs.
  const isRaw = storedClusterIn(place).codec === undefined && (await sampled()) !== 'balsa';
  return await openDirectory(place, use, { timeoutMs: flags.timeoutMs, signal, isRaw });
}

/**
 * Returns the directory or the etcd URL that the flags name. Throws `RAFT_INVALID_OPTION` unless
 * exactly one is given.
 */
export function placeOf({ dataDir, store: url, storeOptions }: TargetFlags): string {
  if (url !== undefined && dataDir === undefined) return checkEtcdUrl('--store', url);
  if (dataDir === undefined || url !== undefined) {
    const message =
      url === undefined
        ? 'No store was specified. Pass either --data-dir DIR or --store etcd://HOST:PORT.'
        : 'Pass either --data-dir or --store, not both.';
    throw optionError('--data-dir', message);
  }
  if (storeOptions === undefined) return dataDir;
  throw optionError(
    '--store-options',
    '--store-options can be used only with --store, not with --data-dir.',
  );
}

async function openEtcd(
  url: string,
  flags: TargetFlags,
  readAs: CodecName = 'bytes',
): Promise<OpenedTarget & { readonly store: Store }> {
  const given: { codec?: unknown } = await readOptionsFile('--store-options', flags.storeOptions);
  const codec = flags.codec ?? checkOption(optional(codecOption), 'codec', given.codec);
  const options = { requestTimeoutMs: flags.timeoutMs, ...given, codec: readAs };
  const store = await openEtcdStore(url, options);
  return { store, codec, [Symbol.asyncDispose]: () => store.close() };
}
