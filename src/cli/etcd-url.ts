/**
 * Validates an etcd URL on the command line, so that the error names the flag that it came from.
 */
import { describe, optionError } from '../base/options/options.ts';
import { membersOfUrl } from '../etcd/options.ts';

/** Returns `url`, or throws `RAFT_INVALID_OPTION` if it is malformed. */
export function checkEtcdUrl(flag: '--store' | '--from' | '--to', url: string): string {
  try {
    membersOfUrl(url);
    return url;
  } catch (error) {
    // The URL may contain a password, which the original error does not repeat.
    if (url.includes('@')) throw error;
    const forDirectory = flag === '--store' ? 'use --data-dir' : 'start its path with "./"';
    const message =
      `The value ${describe(url)} for ${flag} is not a valid etcd URL. Expected etcd://HOST:PORT ` +
      `or etcd://HOST:PORT,HOST:PORT. If you meant a directory, ${forDirectory}.`;
    throw optionError(flag, message);
  }
}
