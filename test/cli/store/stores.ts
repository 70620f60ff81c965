/** Creates data directories for the CLI tests, and runs commands on them. */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { type Cluster, type ClusterOptions, createCluster } from '../../../src/index.ts';
import { directoryOf } from '../../support/directory.ts';
import type { Ended } from '../balsa.ts';
import { balsaHere } from '../in-process.ts';

/** A timeout flag that is generous even on a busy machine. */
export const patient: readonly string[] = ['--timeout-ms', '60000'];

export interface Place {
  readonly dataDir: string;
  /** Returns the arguments for a command on this directory. */
  words(name: string, ...rest: string[]): string[];
  /** Runs such a command in this process. */
  run(name: string, ...rest: string[]): Promise<Ended>;
  /** Opens the cluster in this directory, as the application would. */
  open(): Promise<Cluster>;
}

export function placeAt(dataDir: string, options: ClusterOptions = {}): Place {
  const words = (name: string, ...rest: string[]): string[] => {
    return [name, '--data-dir', dataDir, ...patient, ...rest];
  };
  return {
    dataDir,
    words,
    run: (name, ...rest) => balsaHere(words(name, ...rest)),
    open: () => createCluster({ dataDir, requestTimeoutMs: 60_000, ...options }),
  };
}

/** Returns a place whose data directory does not exist yet. */
export function newPlace(t: ExecutionContext, options: ClusterOptions = {}): Place {
  return placeAt(join(directoryOf(t), 'data'), { size: 1, ...options });
}

export async function closedPlace(
  t: ExecutionContext,
  fill: (cluster: Cluster) => Promise<unknown>,
  options: ClusterOptions = {},
): Promise<Place> {
  const place = newPlace(t, options);
  await using cluster = await place.open();
  await fill(cluster);
  return place;
}
