/**
 * Implements `balsa keys`, which prints the keys of a store in sorted order, one per line, or
 * counts them. A prefix and bounds can restrict the range.
 */
import { flag, integer, optional, optionError } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import {
  anyPrefix,
  boundFlags,
  explainStar,
  formatKey,
  parseKey,
  quotedFlag,
  rangeOfFlags,
} from './key-argument.ts';
import { openTarget, targetFlags } from './target.ts';

/**
 * Output is buffered into chunks of this size, because one write per key would dominate the run
 * time.
 */
const chunkCharsMin = 2 ** 16;

export const keysCommand: CommandMaker = define({
  name: 'keys',
  summary: 'list or count the keys in a store',
  description:
    'Prints the keys in sorted order, one per line, as of a single revision. A key is printed ' +
    'as a JSON string if it is empty, starts with ", contains a control character or is not ' +
    'valid UTF-8. The records of queues, caches and adapters are skipped, unless the range ' +
    'starts among them, as --prefix balsa-queue/ does.',
  words: { '[prefix]': 'the same as --prefix' },
  options: {
    ...targetFlags,
    quoted: quotedFlag,
    prefix: setting('only keys that start with this prefix', anyPrefix),
    ...boundFlags,
    limit: setting('maximum number of keys', optional(integer({ min: 1 }))),
    reverse: setting('list the keys in reverse order', flag(false)),
    count: setting('print only the number of keys', flag(false)),
  },
  examples: `
Examples:
  balsa keys --data-dir data
  balsa keys --prefix session/ --count --data-dir data
  balsa keys --prefix user/ --gt user/ann --limit 20 --data-dir data`,
  run: async (flags, { stdout, stderr, signal }, word: string | undefined) => {
    if (word !== undefined && flags.prefix !== undefined) {
      throw optionError(
        '--prefix',
        'Pass the prefix either as an argument or with --prefix, not both.',
      );
    }
    const range = { prefix: parseKey('the prefix', word ?? '', flags), ...rangeOfFlags(flags) };
    const { limit, reverse } = flags;
    const call = { signal, reverse, ...(limit !== undefined && { limit }) };
    await using target = await openTarget(flags, 'read', signal);
    if (flags.count) {
      const count = await target.store.count(range, call);
      if (count === 0) explainStar(flags.prefix ?? word, stderr);
      return void stdout.write(`${count}\n`);
    }
    let chunk = '';
    let isEmpty = true;
    for await (const key of target.store.keys(range, call)) {
      isEmpty = false;
      chunk += `${formatKey(key)}\n`;
      if (chunk.length < chunkCharsMin) continue;
      await stdout.writeWithBackpressure(chunk, signal);
      chunk = '';
    }
    if (isEmpty) explainStar(flags.prefix ?? word, stderr);
    return void stdout.write(chunk);
  },
});
