/**
 * Implements `balsa keys`, which prints the keys of a store in sorted order, one per line, or
 * counts them. A prefix and bounds can restrict the range.
 */
import { flag, integer, invalidOption, optional } from '../../../base/options/options.js';
import { setting } from '../../../base/options/setting.js';
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import {
  anyPrefix,
  boundFlags,
  formatKey,
  parseKey,
  quotedFlag,
  rangeOfFlags,
} from './key-argument.js';
import { openTarget, targetFlags } from './target.js';

/**
 * Output is buffered into chunks of this size, because one write per key would dominate the run
 * time.
 */
const chunkCharsMin = 2 ** 16;

export const keysCommand: CommandMaker = define({
  name: 'keys',
  summary: 'list the keys',
  description:
    'Prints the keys of one revision in their order, one on each line. A key is printed as a ' +
    'JSON string if it is empty, begins with ", or has a control character or is not UTF-8.',
  words: { '[prefix]': 'the same as --prefix' },
  options: {
    ...targetFlags,
    quoted: quotedFlag,
    prefix: setting('only the keys that begin with this', anyPrefix),
    ...boundFlags,
    limit: setting('the maximum number of keys', optional(integer({ min: 1 }))),
    reverse: setting('begin with the last key', flag(false)),
    count: setting('print only how many there are', flag(false)),
  },
  examples: `
Examples:
  balsa keys --data-dir data
  balsa keys --prefix session/ --count --data-dir data
  balsa keys --prefix user/ --gt user/ann --limit 20 --data-dir data`,
  run: async (flags, { stdout, signal }, word: string | undefined) => {
    if (word !== undefined && flags.prefix !== undefined) {
      throw invalidOption('--prefix', 'is given beside another prefix', 'one');
    }
    const range = { prefix: parseKey('the prefix', word ?? '', flags), ...rangeOfFlags(flags) };
    const { limit, reverse } = flags;
    const call = { signal, reverse, ...(limit !== undefined && { limit }) };
    await using target = await openTarget(flags, 'read', signal);
    if (flags.count) return void stdout.write(`${await target.store.count(range, call)}\n`);
    let chunk = '';
    for await (const key of target.store.keys(range, call)) {
      chunk += `${formatKey(key)}\n`;
      if (chunk.length < chunkCharsMin) continue;
      await stdout.writeWithBackpressure(chunk, signal);
      chunk = '';
    }
    return void stdout.write(chunk);
  },
});
