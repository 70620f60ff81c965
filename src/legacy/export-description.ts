/** The description in an export. Formats 1 and 2 both say version 1, and differ in this. */
import type { BackupDescription } from '../storage/descriptions.js';

/** Format 1 has keys or one machine, whose name it does not say. It has only one codec. */
interface Format1Description {
  readonly machine: 'store' | 'own';
}

export function descriptionOfAnyFormat(
  description: BackupDescription | Format1Description,
): BackupDescription {
  if (!('machine' in description)) return description;
  return { machines: description.machine === 'own' ? { '': '' } : {}, codec: 'balsa' };
}
