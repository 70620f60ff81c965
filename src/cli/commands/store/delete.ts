/**
 * Implements `balsa delete`, which deletes a key or a range of keys from a store and prints how
 * many were deleted. With `--once-records` it instead deletes the idempotency records that writes
 * with the `once` option have left.
 */
import { onceRange } from '../../../api/once-records.ts';
import { flag, integer, optional, optionError, text } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { allowInternalFlag, checkKey, checkRange } from './internal-guard.ts';
import { boundFlags, explainStar, parseKeyOrRange, quotedFlag } from './key-argument.ts';
import { openTarget, targetFlags, upgradeFlag } from './target.ts';
import { warnIfOutcomeUnknown } from './write-outcome.ts';

export const deleteCommand: CommandMaker = define({
  name: 'delete',
  summary: 'delete a key or a range of keys',
  description:
    'Deletes a key or a range of keys, and prints the number of keys deleted. It is not an ' +
    "error if nothing matches. Exits with 4 if the key's revision does not match --if-revision.",
  words: { '[key]': 'the key; put -- before a key that starts with a dash' },
  options: {
    ...targetFlags,
    quoted: quotedFlag,
    upgrade: upgradeFlag,
    prefix: setting(
      'delete all keys that start with this prefix',
      optional(text('a non-empty string')),
    ),
    ...boundFlags,
    onceRecords: setting(
      'delete all idempotency records; a retry of an earlier write is then applied again',
      flag(false),
    ),
    allowInternal: allowInternalFlag,
    ifRevision: setting(
      'delete the key only if it has this revision',
      optional(integer({ min: 0 })),
    ),
  },
  examples: `
Examples:
  balsa delete user/7 --data-dir data
  balsa delete --prefix session/ --data-dir data

If you combine --prefix with bounds such as --gt, only the keys that match all of them
are deleted. An empty prefix or bound is rejected. A range skips the records of queues,
caches and adapters, unless it starts among them. Deleting those of a queue or a cache
requires --allow-internal.`,
  run: async (flags, { stdout, stderr, signal }, word: string | undefined) => {
    const named = parseKeyOrRange(word, flags);
    if (flags.onceRecords && named !== undefined) {
      throw optionError(
        '--once-records',
        '--once-records cannot be combined with a key or a key range.',
      );
    }
    const keys = flags.onceRecords ? onceRange : named;
    // Reject an empty prefix or bound, so that an unset shell variable cannot delete all keys.
    if (keys === undefined || (typeof keys === 'object' && Object.values(keys).includes(''))) {
      throw optionError(
        'the key',
        'Specify what to delete: a key, or a non-empty --prefix, --gt, --gte, --lt or --lte.',
      );
    }
    const isGuarded = !flags.allowInternal && !flags.onceRecords;
    if (isGuarded && typeof keys === 'string') checkKey(keys);
    await using target = await openTarget(flags, 'write', signal);
    if (isGuarded && typeof keys !== 'string') await checkRange(target.store, keys, signal);
    const { ifRevision } = flags;
    const call = { signal, ...(ifRevision !== undefined && { ifRevision }) };
    const result = await warnIfOutcomeUnknown(target.store.delete(keys, call), { stderr, signal });
    const { succeeded, deleted, entry } = result;
    if (succeeded) {
      stdout.write(`${deleted}\n`);
      if (deleted === 0) explainStar(flags.prefix ?? word, stderr);
      return exitCode.ok;
    }
    const why =
      entry === undefined
        ? 'it does not exist'
        : `its revision (${entry.revision}) does not match --if-revision`;
    stderr.write(`balsa: The key was not deleted, because ${why}.\n`);
    return exitCode.unmet;
  },
});
