/**
 * Lists the queues or caches that exist in a store. There is no registry of their names, so the
 * names are derived from their keys, which have the form `ROOT/NAME/…`. The scan skips from one
 * name to the next instead of reading every key.
 */
import type { Store } from '../../for-features.ts';
import { escapedName } from './arguments.ts';

/**
 * Sorts after every key of an instance, because the part after `NAME/` always begins with a letter.
 */
const afterPaths = '~';

/** Extracts the unescaped name from a key under `root`. */
export function nameBelow(root: string, key: string): string {
  const [escaped = ''] = key.slice(root.length).split('/');
  return escaped.replace(/%25|%2F/g, decodeURIComponent);
}

/**
 * Yields the names under `root` in key order, starting at `first`. Reads at most one page of keys
 * per name.
 */
export async function* namesBelow(
  store: Store,
  { root, pageKeys, first }: { root: string; pageKeys: number; first?: string | undefined },
): AsyncGenerator<string> {
  const prefixOf = (name: string): string => `${root}${escapedName(name)}/`;
  let name: string | undefined;
  for (let gt = first && prefixOf(first); ;) {
    let last: string | undefined;
    for await (const key of store.keys({ prefix: root, gt, limit: pageKeys })) {
      last = key;
      if (nameBelow(root, key) === name) continue;
      name = nameBelow(root, key);
      yield name;
    }
    if (last === undefined) return;
    gt = [last, prefixOf(nameBelow(root, last)) + afterPaths].sort()[1];
  }
}
