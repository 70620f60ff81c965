/** Tells the address of a server from the path of a directory. */
import { existsSync } from 'node:fs';

const forms = [
  /^\s*(?:[\w.,+-]{2,}:|\[|etcd\/\/)/i,
  /^\s*\d+(?:\.\d+){3}\b/,
  /^\s*(?:localhost|undefined|null)?\s*$/i,
];
/** Such as `::1` or `h:2379`. Release 0.3.0 made directories of these, which must still open. */
const shortHost = /^\s*[\w.,@:-]*:\d+\s*$/;

/**
 * What is meant as an address, even if it is a wrong one, must not become a directory: a URL, a
 * host with a port, an IP address, or an empty variable. A drive of Windows has only one letter.
 */
export function isAddress(target: string): boolean {
  return forms.some((form) => form.test(target)) || (shortHost.test(target) && !existsSync(target));
}
