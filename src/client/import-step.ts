/**
 * One command of a snapshot import, which `Cluster.importSnapshot` sends through the store client.
 * An import uploads the snapshot in parts (`op.stage`), and then replaces the store's state with it
 * (`op.adopt`).
 */
export interface ImportStep {
  /** The operation: `op.stage` or `op.adopt`. */
  readonly code: number;
  /** Identifies the import that this command belongs to. */
  readonly id: string;
  /** The snapshot bytes that an `op.stage` uploads. */
  readonly part: Uint8Array | undefined;
  /** The numeric arguments of the operation, as documented on `op`. */
  readonly args: readonly number[];
}
