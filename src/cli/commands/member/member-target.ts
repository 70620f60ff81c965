/**
 * Defines the flags that the `balsa member` subcommands share, and extracts the data directory from
 * them. `--store` is declared only so that it can be rejected with a helpful message, because etcd
 * manages its own members.
 */
import { flag, optionError } from '../../../base/options/options.ts';
import { type Setting, setting } from '../../../base/options/setting.ts';
import { targetFlags } from '../store/target.ts';

export const memberFlags: Pick<typeof targetFlags, 'dataDir' | 'store'> & {
  readonly json: Setting<boolean>;
} = {
  dataDir: targetFlags.dataDir,
  store: { ...targetFlags.store, help: 'not supported, because etcd manages its own members' },
  json: setting('print one JSON object', flag(false)),
};

/** Returns `--data-dir`. Throws `RAFT_INVALID_OPTION` if it is missing or if `--store` is given. */
export function directoryOf(flags: {
  readonly dataDir: string | undefined;
  readonly store: string | undefined;
}): string {
  if (flags.store !== undefined) {
    const message =
      '"balsa member" does not support --store, because etcd manages its own members. For etcd, ' +
      'use "etcdctl member" or "balsa status". For an embedded cluster, pass --data-dir.';
    throw optionError('--store', message);
  }
  if (flags.dataDir !== undefined) return flags.dataDir;
  throw optionError(
    '--data-dir',
    "--data-dir is required. Set it to the cluster's data directory.",
  );
}
