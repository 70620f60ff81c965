/**
 * Reads the recorded maximum size of each call, and tests whether a built checkout accepts a size.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { calls } from './calls.js';

export const ownCheckout: string = fileURLToPath(new URL('../../../../', import.meta.url));
export const sizesFile: string = join(ownCheckout, 'test/releases/largest/sizes.json');

/** Returns each call's size on an embedded store and on etcd. 0 means that it is not supported. */
export function readSizes(): Record<string, [number, number]> {
  return JSON.parse(readFileSync(sizesFile, 'utf8'));
}

const refusals = ['RAFT_INVALID_OPTION', 'RAFT_KEY_TOO_LONG', 'RAFT_VALUE_TOO_LARGE'];
const requestTimeoutMs = 60_000;
const machines = { list: new URL('../fixtures/list-machine.js', import.meta.url) };

/** Returns whether a call of this size succeeds, on etcd if `url` is set, or else embedded. */
export async function fits(
  { checkout, url }: { readonly checkout: string; readonly url?: string },
  name: string,
  size: number,
): Promise<boolean> {
  const fileOf = (entry: string): string => join(checkout, `lib/src/${entry}.js`);
  if (name.startsWith('cache') && !existsSync(fileOf('cache'))) return false;
  const load = (entry: string) => import(pathToFileURL(fileOf(entry)).href);
  const [{ openStore }, { openQueue }] = await Promise.all([load('index'), load('queue')]);
  await using store = await (url
    ? openStore(url, { requestTimeoutMs, prefix: `${randomBytes(6).toString('hex')}/` })
    : openStore({ requestTimeoutMs, size: 1, threads: 0, machines }));
  try {
    return (await calls[name]({ store, queue: openQueue(store, 'q'), load }, size)) !== false;
  } catch (error) {
    if (refusals.includes(error.code)) return false;
    throw error;
  }
}
