/**
 * Reads the recorded maximum size of each call, and tests whether a built checkout accepts a size.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { calls } from './calls.ts';

export const ownCheckout: string = fileURLToPath(new URL('../../../', import.meta.url));
export const sizesFile: string = join(ownCheckout, 'test/releases/largest/sizes.json');

/** The kinds of store, in the order of the columns of sizes.json. */
export const columns: readonly { name: string; isEtcd: boolean; options?: object }[] = [
  { name: 'an embedded store', isEtcd: false },
  { name: 'a store on etcd without exactlyOnce', isEtcd: true, options: { exactlyOnce: false } },
  { name: 'a store on etcd', isEtcd: true },
];

/** Returns each call's size on each kind of store. 0 means that it is not supported. */
export function readSizes(): Record<string, number[]> {
  return JSON.parse(readFileSync(sizesFile, 'utf8'));
}

const refusals = ['RAFT_INVALID_OPTION', 'RAFT_KEY_TOO_LONG', 'RAFT_VALUE_TOO_LARGE'];
const requestTimeoutMs = 60_000;
const machines = { list: new URL('../fixtures/list-machine.ts', import.meta.url) };

/** Returns whether a call of this size succeeds, on etcd if `url` is set, or else embedded. */
export async function fits(
  { checkout, url, options }: { checkout: string; url?: string; options?: object },
  name: string,
  size: number,
): Promise<boolean> {
  const fileOf = (entry: string): string => join(checkout, `lib/src/${entry}.js`);
  if (name.startsWith('cache') && !existsSync(fileOf('cache'))) return false;
  const load = (entry: string) => import(pathToFileURL(fileOf(entry)).href);
  const [{ openStore }, { openQueue }] = await Promise.all([load('index'), load('queue')]);
  const prefix = `${randomBytes(6).toString('hex')}/`;
  await using store = await (url
    ? openStore(url, { requestTimeoutMs, prefix, ...options })
    : openStore({ requestTimeoutMs, size: 1, threads: 0, machines }));
  try {
    return (await calls[name]({ store, queue: openQueue(store, 'q'), load }, size)) !== false;
  } catch (error) {
    if (refusals.includes(error.code)) return false;
    throw error;
  }
}
