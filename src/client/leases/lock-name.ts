/** Which names a lock may have. */
import { type KeyOptions, keyBytes } from '../../api/key-range.js';
import { checkOption, text } from '../../base/options/options.js';
import { isWellFormed } from '../../protocol/text.js';

const lockName = text('the name of a lock');

/** On etcd, the name begins a key. It has to leave room for the rest here, too. */
export function checkLockName(
  name: string,
  options: KeyOptions & { readonly keyBytesMax: number },
): string {
  const bytesMax = 3 * checkOption(lockName, 'name', name).length + 2;
  const fits = bytesMax <= options.keyBytesMax && isWellFormed(name);
  if (!fits) keyBytes(`${name}/0`, options);
  return name;
}
