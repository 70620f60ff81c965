/**
 * Implements `balsa delete`, which deletes a key or a range of keys from a store and prints how
 * many were deleted. With `--once-records` it instead deletes the idempotency records that writes
 * with the `once` option have left.
 */
import { onceRange } from '../../../api/once-records.js';
import { flag, integer, invalidOption, optional, text } from '../../../base/options/options.js';
import { setting } from '../../../base/options/setting.js';
import { type CommandMaker, exitCode } from '../../command.js';
import { define } from '../../define-command.js';
import { boundFlags, parseKeyOrRange, quotedFlag } from './key-argument.js';
import { openTarget, targetFlags, upgradeFlag } from './target.js';
import { warnIfOutcomeUnknown } from './write-outcome.js';

export const deleteCommand: CommandMaker = define({
  name: 'delete',
  summary: 'delete a key, or a range of keys',
  description:
    'Deletes a key, or a range of keys, and prints how many there were. Deleting nothing ' +
    'is not an error. Exits with 4 if the key has another revision than --if-revision.',
  words: { '[key]': 'the key; put -- before one that begins with a dash' },
  options: {
    ...targetFlags,
    quoted: quotedFlag,
    upgrade: upgradeFlag,
    prefix: setting('delete all keys that begin with this', optional(text('a string, not empty'))),
    ...boundFlags,
    onceRecords: setting(
      'delete all idempotency records; a retry of an earlier write is then applied again',
      flag(false),
    ),
    ifRevision: setting('only if the key has this revision', optional(integer({ min: 0 }))),
  },
  examples: `
Examples:
  balsa delete user/7 --data-dir data
  balsa delete --prefix session/ --data-dir data`,
  run: async (flags, { stdout, stderr, signal }, word: string | undefined) => {
    const named = parseKeyOrRange(word, flags);
    if (flags.onceRecords && named !== undefined) {
      throw invalidOption('--once-records', 'is given beside a key or a range', 'one of them');
    }
    const keys = flags.onceRecords ? onceRange : named;
    // Reject an empty key, prefix or bound, so that an unset shell variable cannot delete the whole
    // store.
    if (keys === undefined || (typeof keys === 'object' && Object.values(keys).includes(''))) {
      throw invalidOption(
        'the key',
        'is missing',
        'a key, or a --prefix or bound that is not empty',
      );
    }
    await using target = await openTarget(flags, 'write', signal);
    const { ifRevision } = flags;
    const call = { signal, ...(ifRevision !== undefined && { ifRevision }) };
    const result = await warnIfOutcomeUnknown(target.store.delete(keys, call), { stderr, signal });
    const { succeeded, deleted, entry } = result;
    if (succeeded) {
      stdout.write(`${deleted}\n`);
      return exitCode.ok;
    }
    const found = entry === undefined ? 'does not exist' : `has revision ${entry.revision}`;
    stderr.write(`balsa: the key ${found}, so it was not deleted\n`);
    return exitCode.unmet;
  },
});
