/** The description in an export. Formats 1 and 2 both say version 1, and differ in these words. */
import type { BackupWords } from '../storage/snapshot/backup-file.js';

/** Format 1 has keys or one machine, whose name it does not say. It has only one codec. */
interface Format1Words {
  readonly machine: 'store' | 'own';
}

export function wordsOfAnyFormat(words: BackupWords | Format1Words): BackupWords {
  if (!('machine' in words)) return words;
  return { machines: words.machine === 'own' ? { '': '' } : {}, codec: 'balsa' };
}
