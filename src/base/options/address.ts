/** Tells the address of a server from the path of a directory. */
import { existsSync } from 'node:fs';

const forms = [
  /^\s*(?:[\w.,+-]{2,}:|\[|etcd\/\/)/i,
  /^\s*\d+(?:\.\d+){3}\b/,
  /^\s*(?:(?:localhost|undefined|null)\s*)?$/i,
];
/** Such as `::1` or `h:2379`. Release 0.3.0 made directories of these, which must still open. */
const shortHost = /^\s*[\w.,@:-]*:\d+\s*$/;

/**
 * True for a URL, a host with a port, an IP address, and the text of an empty variable. A malformed
 * address counts too, so that it is refused and does not become a directory. A Windows drive has
 * only one letter, so it is a path.
 */
export function isAddress(target: string): boolean {
  return forms.some((form) => form.test(target)) || (shortHost.test(target) && !existsSync(target));
}
