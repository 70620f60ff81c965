/**
 * Defines the flags that the `balsa member` subcommands share, and extracts the data directory from
 * them. `--store` is declared only so that it can be rejected with a helpful message, because etcd
 * manages its own members.
 */
import { flag, invalidOption } from '../../../base/options/options.js';
import { type Setting, setting } from '../../../base/options/setting.js';
import { targetFlags } from '../store/target.js';

export const memberFlags: Pick<typeof targetFlags, 'dataDir' | 'store'> & {
  readonly json: Setting<boolean>;
} = {
  dataDir: targetFlags.dataDir,
  store: { ...targetFlags.store, help: 'refused, because etcd manages its own members' },
  json: setting('print one JSON object', flag(false)),
};

/** Returns `--data-dir`. Throws `RAFT_INVALID_OPTION` if it is missing or if `--store` is given. */
export function directoryOf(flags: {
  readonly dataDir: string | undefined;
  readonly store: string | undefined;
}): string {
  if (flags.store !== undefined) {
    const expected = '--data-dir DIR; for an etcd, use etcdctl member or balsa status';
    throw invalidOption('--store', 'names an etcd, which manages its own members', expected);
  }
  if (flags.dataDir !== undefined) return flags.dataDir;
  throw invalidOption('--data-dir', 'is missing', 'the dataDir of a cluster');
}
