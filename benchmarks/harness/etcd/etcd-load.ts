/**
 * Generates write load on an etcd cluster for the benchmark that compares balsa with etcd, and
 * verifies afterwards that etcd applied the acknowledged writes.
 *
 * The load comes from the external tool h2load (`h2load.ts`) if it is installed, and otherwise from
 * balsa's own etcd client on this thread. This file also reads the CPU time of the etcd processes.
 */
import { readFileSync } from 'node:fs';
import { openEtcdStore } from '../../../src/etcd/store.ts';
import { type Clients, clientOnThisThread } from '../../../src/lab/load/clients.ts';
import type { LoadSize } from '../../../src/lab/load/load-options.ts';
import {
  type Verification,
  verifyLoad,
  type WriteRecord,
} from '../../../src/lab/load/write-record.ts';
import type { Context } from '../benchmark.ts';
import type { EtcdMembers } from './etcd-members.ts';
import { h2load, h2loadKey } from './h2load.ts';

export interface EtcdVerdict extends Omit<Verification, 'samples'> {
  /** The number of writes that etcd applied, according to its key versions. */
  readonly done: number;
  /** A description of what is wrong. Absent if verification passed. */
  readonly problem?: string;
}

export interface EtcdLoad extends AsyncDisposable {
  clients(size: Pick<LoadSize, 'keys' | 'valueBytes' | 'outstanding'>, loadId: number): Clients;
  /** Compares the write records of all loads with the contents of etcd. */
  verifyRun(writeRecords: readonly WriteRecord[]): Promise<EtcdVerdict>;
}

interface EtcdLoadOptions extends Pick<Context, 'seed' | 'signal'> {
  /** The directory for h2load's temporary files. */
  readonly directory: string;
  /** The version of h2load, or `undefined` if it is not installed. */
  readonly generator: string | undefined;
}

export async function openEtcdLoad(
  members: EtcdMembers,
  options: EtcdLoadOptions,
): Promise<EtcdLoad> {
  const { directory, generator, signal } = options;
  if (generator === undefined) return await fromThisThread(members, options);
  const port = async (): Promise<number> => (await members.leader(signal)).port;
  return {
    clients: (size) => h2load({ ...size, directory, port, signal }),
    verifyRun: async (writeRecords) => {
      const acknowledged = writeRecords.reduce(
        (sum, writeRecord) => sum + writeRecord.acknowledged,
        0,
      );
      const done = await members.version(h2loadKey, signal);
      const lost = Math.max(0, acknowledged - done);
      return {
        ...{ acknowledged, done, lost },
        // These counts are always 0, because any failed call aborts the measurement.
        ...{ rejected: 0, ghosts: 0, unknown: 0, unknownDone: 0 },
        ...(lost > 0 && {
          problem: `etcd acknowledged ${acknowledged} writes but applied only ${done}.`,
        }),
      };
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

async function fromThisThread(members: EtcdMembers, options: EtcdLoadOptions): Promise<EtcdLoad> {
  const { signal } = options;
  // Plain puts are etcd's fastest writes, and are what h2load sends.
  const url = `etcd://${members.addresses.join()}`;
  const store = await openEtcdStore(url, { codec: 'bytes', exactlyOnce: false });
  return {
    clients: (size, loadId) => clientOnThisThread(store, size, options, loadId),
    verifyRun: async (writeRecords) => {
      const { samples, ...found } = await verifyLoad(store, writeRecords, signal);
      let done = 0;
      for await (const { version } of store.entries({}, { signal })) done += version;
      const problem = `etcd returned wrong values after the run, at ${samples.join(', ')}.`;
      return { ...found, done, ...(samples.length > 0 && { problem }) };
    },
    [Symbol.asyncDispose]: () => store.close(),
  };
}

/** The unit of times in /proc. */
const ticksPerSecond = 100;

/** Returns the total CPU time of all members so far, or `NaN` on a system without `/proc`. */
export function cpuSecondsOf({ processIds }: EtcdMembers): number {
  try {
    return processIds.reduce((sum, id) => {
      const stat = readFileSync(`/proc/${id}/stat`, 'utf8');
      // User and system time are the 12th and 13th fields after the command name.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return sum + (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
    }, 0);
  } catch {
    return Number.NaN;
  }
}
