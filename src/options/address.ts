/** Tells the address of a server from the path of a directory. */

const forms = [
  /^\s*(?:[\w.,+-]{2,}:|\[|etcd\/\/)/i,
  /^\s*[\w.,@:-]*:\d+\s*$/,
  /^\s*\d+(?:\.\d+){3}\b/,
  /^\s*(?:localhost|undefined|null)?\s*$/i,
];

/**
 * What is meant as an address, even if it is a wrong one, must not become a directory: a URL, a
 * host with a port, an IP address, or an empty variable. A drive of Windows has only one letter.
 */
export function isAddress(target: string): boolean {
  return forms.some((form) => form.test(target));
}
