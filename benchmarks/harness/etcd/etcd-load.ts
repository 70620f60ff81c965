/** Load on the members of an etcd, from h2load or else from this thread, and its verdict. */
import { readFileSync } from 'node:fs';
import { openEtcdStore } from '../../../src/etcd/store.js';
import { type Clients, clientHere } from '../../../src/lab/load/clients.js';
import type { LoadSize } from '../../../src/lab/load/load.js';
import {
  type Verification,
  verifyLoad,
  type WriteRecord,
} from '../../../src/lab/load/write-record.js';
import type { Context } from '../benchmark.js';
import type { EtcdMembers } from './etcd-members.js';
import { h2load, h2loadKey } from './h2load.js';

export interface EtcdVerdict extends Omit<Verification, 'samples'> {
  /** Writes that etcd has done, by its own count. */
  readonly done: number;
  /** @deprecated Repeats both numbers, if h2load made the load. */
  readonly h2load?: { readonly acknowledged: number; readonly done: number };
  /** What is wrong. Absent: nothing is. */
  readonly problem?: string;
}

export interface EtcdLoad extends AsyncDisposable {
  clients(size: Pick<LoadSize, 'keys' | 'valueBytes' | 'outstanding'>, loadId: number): Clients;
  /** Compares the ledgers of all loads with what etcd has. */
  verifyRun(writeRecords: readonly WriteRecord[]): Promise<EtcdVerdict>;
}

interface EtcdLoadOptions extends Pick<Context, 'seed' | 'signal'> {
  /** For the files of h2load. */
  readonly directory: string;
  /** The version of h2load. `undefined`: it is not installed. */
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
        ...{ acknowledged, done, lost, h2load: { acknowledged, done } },
        // A call that fails ends the measurement.
        ...{ rejected: 0, ghosts: 0, unknown: 0, unknownDone: 0 },
        ...(lost > 0 && { problem: `etcd did ${done} writes and acknowledged ${acknowledged}` }),
      };
    },
    [Symbol.asyncDispose]: async () => {},
  };
}

async function fromThisThread(members: EtcdMembers, options: EtcdLoadOptions): Promise<EtcdLoad> {
  const { signal } = options;
  const store = await openEtcdStore(`etcd://${members.addresses.join()}`, { codec: 'bytes' });
  return {
    clients: (size, loadId) => clientHere(store, size, options, loadId),
    verifyRun: async (writeRecords) => {
      const { samples, ...found } = await verifyLoad(store, writeRecords, signal);
      let done = 0;
      for await (const { version } of store.entries({}, { signal })) done += version;
      const problem = `wrong values in etcd at ${samples.join(', ')}`;
      return { ...found, done, ...(samples.length > 0 && { problem }) };
    },
    [Symbol.asyncDispose]: () => store.close(),
  };
}

/** The unit of times in /proc. */
const ticksPerSecond = 100;

/** The CPU time of all members so far. `NaN` where the system does not tell. */
export function cpuSecondsOf({ processIds }: EtcdMembers): number {
  try {
    return processIds.reduce((sum, id) => {
      const stat = readFileSync(`/proc/${id}/stat`, 'utf8');
      // User and system time are the 12th and 13th field after the name of the program.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return sum + (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
    }, 0);
  } catch {
    return Number.NaN;
  }
}
