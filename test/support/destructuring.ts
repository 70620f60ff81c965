/** Checks that the methods of an object still work after they are destructured. */
import { readFileSync } from 'node:fs';
import type { ExecutionContext } from 'ava';

/** The members of a public type, such as `balsa/actor ActorContext`, from the list of public names. */
export function membersOf(...types: string[]): string[] {
  const surface = readFileSync(new URL('../../test/releases/surface.txt', import.meta.url), 'utf8');
  return types.flatMap((type) => {
    const names = surface.match(new RegExp(`(?<=^member ${type}\\.)\\w+`, 'gm'));
    if (names === null) throw new Error(`${type} is not a public type`);
    return [...new Set(names)];
  });
}

/**
 * Calls each method among `members` without a receiver, in the order of `calls`, which has the
 * arguments. Fails if a call throws, or if a method has no row in `calls`.
 */
export async function callDestructured(
  t: ExecutionContext,
  object: object,
  members: readonly string[],
  calls: Record<string, unknown[]>,
): Promise<void> {
  const methods = members.filter((name) => typeof object[name] === 'function');
  const problems = methods
    .filter((name) => !Object.hasOwn(calls, name))
    .map((name) => `${name} has no row`);
  for (const [name, args] of Object.entries(calls)) {
    if (!methods.includes(name)) continue;
    const { [name]: method } = object;
    try {
      const result = await method(...args);
      // A watch would wait for a change.
      if (name !== 'watch') await result?.next?.();
      await result?.return?.();
    } catch (error) {
      if (error.code !== 'RAFT_TRY_GET') problems.push(`${name}: ${error}`);
    }
  }
  t.not(methods.length, 0);
  t.deepEqual(problems, []);
}

/** Valid arguments for the methods of a client, a locked store and a transaction. */
export const storeCalls: Record<string, unknown[]> = {
  ...{ set: ['k', 1], setMany: [[['k', 2]]], cas: ['k', 2, 3], increment: ['k'] },
  ...{ get: ['k'], getMany: [['k']], peek: ['k'], has: ['k'], entry: ['k'], ttl: ['k'] },
  ...{ entries: [], keys: [], count: [], watch: ['k'], readIndex: [], compact: [1] },
  ...{ expire: ['k', 60_000], persist: ['k'], delete: ['k'], deleteMany: [['k']] },
  ...{ atomic: [], transaction: [() => {}], machine: [''], submit: [1], query: [1] },
  ...{ lease: [], lock: ['a'], withLock: ['b', () => {}], locks: [], breakLock: ['c'] },
  ...{ info: [], toString: [], unref: [], ref: [], close: [], stop: [] },
};
