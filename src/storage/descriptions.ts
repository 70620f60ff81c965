/**
 * Types for the JSON metadata that balsa stores on disk: the `Identity` of a node's data directory
 * (`identity.json`), and the description inside a backup file. A *data format* is a numbered
 * version of balsa's on-disk layout (`format.ts`). Metadata in an older format is converted to
 * these types when it is read.
 */

/**
 * The contents of `identity.json`, which binds a data directory to one node of one cluster.
 * `directory/identity.ts` reads and writes the file, and explains the values of `state`.
 */
export interface Identity {
  /**
   * The data format of the file that was read. The file is always written in the current format.
   */
  readonly format: number;
  readonly clusterId: string;
  readonly nodeId: string;
  /** The cluster's initial members, in order. `directory/members-file.ts` records later changes. */
  readonly nodes: readonly string[];
  readonly state: 'founding' | 'restoring' | 'replacing' | 'founded';
  /**
   * The custom state machines that run alongside the key-value store. Absent until the node has
   * run.
   */
  readonly machines?: MachineNames;
  /** The codec that encodes the stored values. Absent if it is unknown. */
  readonly codec?: StoredCodec | undefined;
  /** The limits at the last startup that differ from the defaults. Absent if none differ. */
  readonly limits?: StoredLimits | undefined;
  /**
   * The limits that apply from the start of the log until the first entry that carries settings
   * (`state-machine/settings.ts`). They never change. Absent if they are not known yet.
   */
  readonly initialLimits?: InitialLimits | undefined;
  /**
   * The data format of the last release, up to 0.4.0, that ran this cluster. Those releases applied
   * every command that they knew, even if the host that logged it had rejected it. Later entries
   * depend on the resulting state, so this value never changes. Absent if no such release has run
   * the cluster.
   */
  readonly replayFormat?: number | undefined;
  /** The storage's `entryBytesMax` and `logBytesMax` at the last startup. */
  readonly capacity?: StoredLimits | undefined;
  /** The log index at which this node's state was found to differ from the majority's. */
  readonly divergedAt?: number;
  /** The id that the cluster had before its files were replaced. */
  readonly formerClusterId?: string;
  /**
   * Earlier ids of the cluster. Directories that still have one of them are permanently ignored.
   */
  readonly supersedes?: readonly string[];
  /** Present while the log contains commands in data format 1. No node may run on such a log. */
  readonly format1Log?: Format1Log;
}

/** Describes a log that contains commands in format 1. */
export interface Format1Log {
  /** Whether the commands are for the key-value store, as opposed to a custom state machine. */
  readonly isStore: boolean;
  /** Whether the log also contains commands in format 2. */
  readonly isMixed: boolean;
}

/** The directory of a node, and its identity. */
export interface KnownDirectory {
  readonly directory: string;
  readonly identity: Identity;
}

/** The fields of the identity that a node writes each time it starts. */
export type RecordedStart = Pick<
  Identity,
  'limits' | 'initialLimits' | 'replayFormat' | 'capacity'
>;

export interface InitialLimits {
  readonly sessionsMax: number;
  readonly serialWindowMax: number;
  readonly sessionTtlMs: number;
}

/** Numeric cluster options, keyed by option name. */
export type StoredLimits = Readonly<Record<string, number>>;

export type StoredCodec = 'balsa' | 'json' | 'bytes';

/**
 * The custom state machines of a cluster. Each key is a slot: the key under which the application
 * registered a state machine, or an empty string for the `stateMachine` option. The value is the
 * name that the state machine declares, or an empty string if it has none.
 */
export type MachineNames = Readonly<Record<string, string>>;

/** The metadata stored in a backup file. */
export interface BackupDescription {
  readonly machines: MachineNames;
  /** The codec that encodes the stored values. Absent if it is unknown. */
  readonly codec?: StoredCodec | undefined;
}
