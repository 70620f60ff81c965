/** Validates the name of a lock before the store client sends a request for it. */
import { type KeyOptions, keyBytes } from '../../api/key-range.ts';
import { checkOption, text } from '../../base/options/options.ts';
import { isWellFormed } from '../../protocol/text.ts';

const lockName = text('a lock name (a non-empty string)');

/**
 * Returns `name`, or throws if it is not a valid lock name. On etcd the name is the prefix of a
 * key, so it must leave space for a suffix within the key size limit. The embedded store applies
 * the same rule.
 */
export function checkLockName(
  name: string,
  options: KeyOptions & { readonly keyBytesMax: number },
): string {
  // A UTF-16 code unit takes at most 3 bytes in UTF-8, and the suffix `/0` takes 2. If this
  // estimate is too large, `keyBytes` checks the exact size, and throws if the name is invalid.
  const bytesMax = 3 * checkOption(lockName, 'name', name).length + 2;
  const fits = bytesMax <= options.keyBytesMax && isWellFormed(name);
  if (!fits) keyBytes(`${name}/0`, options);
  return name;
}
