/** A command of `Cluster.importSnapshot`: `op.stage` or `op.adopt`. */
export interface ImportStep {
  readonly code: number;
  readonly id: string;
  readonly part: Uint8Array | undefined;
  readonly args: readonly number[];
}
