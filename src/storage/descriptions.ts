/** The JSON that describes a directory and a backup. The readers in `legacy/` produce it, too. */

/** See `directory/identity.ts`. */
export interface Identity {
  /** The format of the file that was read. It is always written in the present one. */
  readonly format: number;
  readonly clusterId: string;
  readonly nodeId: string;
  /** The nodes that founded the cluster, in their order. `roster-file.ts` has later changes. */
  readonly nodes: readonly string[];
  readonly state: 'founding' | 'restoring' | 'replacing' | 'founded';
  /** The custom state machines beside the store. Absent until the node has run. */
  readonly machines?: MachineNames;
  /** The codec of the values. Absent: it is not known. */
  readonly codec?: StoredCodec | undefined;
  /** The limits of the last start that differ from the defaults. Absent: none does. */
  readonly limits?: StoredLimits | undefined;
  /**
   * The limits with which the log begins, until an entry has settings (`state-machine/settings.ts`). They
   * never change. Absent: they are not known yet.
   */
  readonly initialLimits?: InitialLimits | undefined;
  /**
   * The data format of the last release up to 0.4.0 that ran the cluster. Such a release applied
   * all commands that it knew, even if the host that logged them had refused them. Later entries
   * depend on what it made of them, so this never changes. Absent: no such release has run it.
   */
  readonly replayFormat?: number | undefined;
  /** `entryBytesMax` and `logBytesMax` of the storage at the last start. */
  readonly capacity?: StoredLimits | undefined;
  /** The index at which the state of this node differed from that of the majority. */
  readonly divergedAt?: number;
  /** The id that the cluster had before its files were replaced. */
  readonly formerClusterId?: string;
  /** Earlier ids of the cluster. Directories that still have one of them never count again. */
  readonly supersedes?: readonly string[];
  /** Present while the log has commands of data format 1. No node may run on it. */
  readonly format1Log?: Format1Log;
}

/** What each start of a node writes into its identity. */
export type RecordedStart = Pick<
  Identity,
  'limits' | 'initialLimits' | 'replayFormat' | 'capacity'
>;

export interface Format1Log {
  /** Otherwise its commands are for the custom machine. */
  readonly isStore: boolean;
  /** Whether it has commands of format 2 as well. */
  readonly isMixed: boolean;
}

export interface InitialLimits {
  readonly sessionsMax: number;
  readonly serialWindowMax: number;
  readonly sessionTtlMs: number;
}

/** Options of a cluster by their names. */
export type StoredLimits = Readonly<Record<string, number>>;

export type StoredCodec = 'balsa' | 'json' | 'bytes';

/**
 * The custom state machines of a cluster, by their slot in it. Each says its own name, or is
 * empty.
 */
export type MachineNames = Readonly<Record<string, string>>;

/** The description in a backup. */
export interface BackupDescription {
  readonly machines: MachineNames;
  /** The codec of the values. Absent: it is not known. */
  readonly codec?: StoredCodec | undefined;
}
