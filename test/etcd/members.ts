/** Starts a real etcd for the tests of one file, and stops it after them. */
import test from 'ava';
import { EtcdMembers } from '../../benchmarks/harness/etcd/etcd-members.ts';
import type { EtcdStore } from '../../src/etcd/store.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { needing } from '../support/slow.ts';
import { soak } from '../support/soak.ts';
import { until } from '../support/until.ts';
import { isInstalled } from './installed.ts';

/** Whether etcd is installed. Tests that need it are skipped otherwise. */
export const isEtcdInstalled: boolean = isInstalled('etcd');

/** A test that runs if etcd is installed. */
export const withEtcd: typeof test.serial.skip = needing(isEtcdInstalled);

/** Like `withEtcd`, for the `soak` tests of test/support/soak.ts. */
export const soakWithEtcd: typeof soak = needing(isEtcdInstalled, soak);

export interface EtcdPlan {
  readonly size: number;
  readonly flags?: readonly string[];
}

/** One member that starts quickly, never syncs its disk, and grants one-second leases. */
export const quickEtcd: Required<EtcdPlan> = {
  size: 1,
  flags: ['--heartbeat-interval=20', '--election-timeout=100', '--unsafe-no-fsync'],
};

/** Returns a function that starts the members on its first call. */
export function etcdOfFile(plan: EtcdPlan = { size: 3 }): () => Promise<EtcdMembers> {
  let starting: Promise<EtcdMembers> | undefined;
  const giveUp = new AbortController();
  let directory: ScratchDirectory | undefined;
  test.after.always(async () => {
    giveUp.abort();
    const members = await starting?.catch(() => undefined);
    await members?.[Symbol.asyncDispose]();
    directory?.[Symbol.dispose]();
  });
  const { signal } = giveUp;
  return () => {
    directory ??= new ScratchDirectory();
    starting ??= EtcdMembers.start({ ...plan, directory: directory.path, signal });
    return starting;
  };
}

export function urlOf({ addresses }: { readonly addresses: readonly string[] }): string {
  return `etcd://${addresses.join()}`;
}

/** The fields of a JSON gateway response that tests use. Numbers arrive as strings. */
interface GatewayResponse {
  readonly header: { readonly revision: string; readonly member_id: string };
  readonly token: string;
  readonly key: string;
  readonly TTL?: string;
  readonly grantedTTL?: string;
  readonly leases?: readonly { readonly ID: string }[];
}

/** Sends a request to the first member's JSON gateway, and rejects if etcd returns an error. */
export async function ask(
  { addresses: [address] }: EtcdMembers,
  path: string,
  question: object,
  token?: string,
): Promise<GatewayResponse> {
  const response = await fetch(`http://${address}/v3/${path}`, {
    method: 'POST',
    headers: token === undefined ? {} : { authorization: token },
    body: JSON.stringify(question),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${text}`);
  return JSON.parse(text);
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** The ids of all leases. */
export async function leasesOf(members: EtcdMembers): Promise<string[]> {
  const { leases = [] } = await ask(members, 'lease/leases', {});
  return leases.map(({ ID }) => BigInt(ID).toString(16));
}

/** The id of a lease as the JSON gateway takes it. */
export function leaseNamed(id: string): { readonly ID: string } {
  return { ID: BigInt(`0x${id}`).toString() };
}

/** Resolves when all existing leases with a TTL of up to 10 s have expired. */
export async function shortLeasesEnd(members: EtcdMembers): Promise<void> {
  for (const id of await leasesOf(members)) {
    const { grantedTTL = 0 } = await ask(members, 'lease/timetolive', leaseNamed(id));
    if (Number(grantedTTL) <= 10) await until(async () => !(await leasesOf(members)).includes(id));
  }
}

/** Resolves when a held lock has `count` waiters. */
export async function waitersAre(store: EtcdStore, name: string, count: number): Promise<void> {
  await until(
    async () => (await store.locks()).find((lock) => lock.name === name)?.waiters === count,
  );
}
