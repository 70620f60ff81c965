/** The flags that all commands of `balsa member` have, and the directory that they name. */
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

/** Throws `RAFT_INVALID_OPTION` unless the flags name a directory, and no etcd. */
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
