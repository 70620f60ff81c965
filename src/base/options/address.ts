/**
 * Decides whether a string that names a store is a server address (such as etcd's) or the path of a
 * data directory. `openStore` and the CLI accept both in the same argument.
 */
import { existsSync } from 'node:fs';

const forms = [
  /^\s*(?:[\w.,+-]{2,}:|\[|etcd\/\/)/i,
  /^\s*\d+(?:\.\d+){3}\b/,
  /^\s*(?:(?:localhost|undefined|null)\s*)?$/i,
];
/**
 * Matches short addresses such as `::1` or `h:2379`. Release 0.3.0 may have stored data in a
 * directory of that name, so such a string is a path if it exists on disk.
 */
const shortHost = /^\s*[\w.,@:-]*:\d+\s*$/;

/**
 * Returns true for a URL, a host with a port, an IP address, `localhost`, and the text that an
 * unset variable produces (empty, `undefined` or `null`). A malformed address also counts, so that
 * it is rejected instead of being created as a directory. A Windows drive has only one letter
 * before its colon, so it counts as a path.
 */
export function isAddress(target: string): boolean {
  return forms.some((form) => form.test(target)) || (shortHost.test(target) && !existsSync(target));
}
