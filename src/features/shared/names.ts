/** Finds the names of a feature's instances, such as its queues, in their keys `ROOT/NAME/…`. */
import type { BalsaStore } from '../../api/balsa-store.js';
import { escapedName } from './arguments.js';

/** It sorts behind every path of an instance, because each begins with a letter. */
const afterPaths = '~';

export function nameBelow(root: string, key: string): string {
  const [escaped = ''] = key.slice(root.length).split('/');
  return escaped.replace(/%25|%2F/g, decodeURIComponent);
}

/** In the order of their keys, from `first` on. It reads at most one page of keys of each. */
export async function* namesBelow(
  store: BalsaStore,
  { root, pageKeys, first }: { root: string; pageKeys: number; first?: string | undefined },
): AsyncGenerator<string> {
  const prefixOf = (name: string): string => `${root}${escapedName(name)}/`;
  let name: string | undefined;
  for (let gt = first && prefixOf(first); ; ) {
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
