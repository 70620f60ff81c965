/** The description in an export. Formats 1 and 2 both say version 1, and differ in these words. */
import type { BackupDescription } from '../storage/descriptions.js';

/** Format 1 has keys or one machine, whose name it does not say. It has only one codec. */
interface Format1Words {
  readonly machine: 'store' | 'own';
}

export function descriptionOfAnyFormat(words: BackupDescription | Format1Words): BackupDescription {
  if (!('machine' in words)) return words;
  return { machines: words.machine === 'own' ? { '': '' } : {}, codec: 'balsa' };
}
