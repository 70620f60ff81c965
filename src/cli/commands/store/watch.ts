/**
 * Implements `balsa watch`, which streams the changes to a key or a key range as JSON lines.
 *
 * If no application is running and the data directory cannot safely be run by this command, the
 * watch starts on a temporary copy. It moves to the real store once an application opens it, and
 * resumes after the last revision printed.
 */

import type { CodecName } from '../../../api/codec.ts';
import type { Change, Store } from '../../../api/store.ts';
import { isRaftError, tryOrUndefined } from '../../../base/errors.ts';
import { integer, optional } from '../../../base/options/options.ts';
import { setting } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { jsonOfStored, jsonOfUnreadable } from '../../../lab/values/value-json.ts';
import type { CommandMaker } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { jsonOfEntry } from './get.ts';
import { anyPrefix, boundFlags, parseKeyOrRange, quotedFlag } from './key-argument.ts';
import { codecFlag, openTarget, type TargetFlags, targetFlags } from './target.ts';

export const watchCommand: CommandMaker = define({
  name: 'watch',
  summary: 'print changes to keys as they happen',
  description:
    'Prints one line of JSON for each change to a key, a range of keys or the whole store, ' +
    'until interrupted. The revision after which the watch starts is printed to standard error.',
  words: { '[key]': 'the key; put -- before a key that starts with a dash' },
  options: {
    ...targetFlags,
    codec: codecFlag,
    quoted: quotedFlag,
    prefix: setting('watch the keys that start with this prefix', anyPrefix),
    ...boundFlags,
    since: setting('start after this revision', optional(integer({ min: 0 }))),
    limit: setting(
      'exit after this many changes, once the rest of the last revision is printed',
      optional(integer({ min: 1 })),
    ),
  },
  examples: `
Examples:
  balsa watch --prefix flag/ --data-dir data
  balsa watch ready --limit 1 --data-dir data`,
  run: async (flags, { stdout, stderr, signal }, word: string | undefined) => {
    const keys = parseKeyOrRange(word, flags) ?? {};
    let left = flags.limit ?? Number.POSITIVE_INFINITY;
    for await (const { changes, codec } of changesOf(keys, flags, { stderr, signal })) {
      // Write one line at a time, with backpressure. A small stored value can expand to a very long
      // text if it references the same object many times.
      for (const change of changes)
        await stdout.writeWithBackpressure(`${lineOf(change, codec)}\n`, signal);
      left -= changes.length;
      if (left <= 0) break;
    }
    return undefined;
  },
});

const waiting =
  'Waiting for an application to open the store. This command cannot run the cluster itself, ' +
  'because the directory is read-only, belongs to another user or is from an earlier release.';

/**
 * Yields the changes of each revision, and reopens the store whenever the opened one becomes
 * outdated. A copy of the directory provides only past changes. Later ones come from whichever
 * process writes to the directory next.
 */
async function* changesOf(
  keys: Parameters<Store['watch']>[0],
  flags: TargetFlags & { readonly since: number | undefined },
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): AsyncGenerator<{ changes: readonly Change<Uint8Array>[]; codec: CodecName | undefined }> {
  let { since } = flags;
  for (let isFirst = true; ; isFirst = false) {
    const opening = openTarget(flags, 'read', signal);
    await using target = await opening.catch(isFirst ? undefined : unlessStarting);
    if (target === undefined) continue;
    const { store, codec, isCopy, outdated } = target;
    const present = async (): Promise<number> => (await store.atomic().commit({ signal })).revision;
    since ??= await present();
    const last = isCopy ? await present() : Number.POSITIVE_INFINITY;
    const ending = outdated ? AbortSignal.any([signal, outdated()]) : signal;
    const revisions = store.watch<Uint8Array>(keys, { since, signal: ending });
    if (isFirst) stderr.write(`Watching for changes after revision ${since}.\n`);
    if (isFirst && isCopy) stderr.write(`${waiting}\n`);
    try {
      for await (const { revision, changes } of revisions) {
        // Ignore revisions that the copy itself creates as its leases expire. The real store may
        // use the same revision numbers for other changes.
        if (revision > last) continue;
        since = revision;
        yield { changes, codec };
      }
    } catch (error) {
      if (signal.aborted || !ending.aborted) throw error;
    }
    if (signal.aborted || !ending.aborted) return;
  }
}

/**
 * Ignores `RAFT_STORAGE_LOCKED` so that the caller retries, because an application may take longer
 * to start than the call timeout. The retry needs no delay, since each attempt has already waited.
 */
function unlessStarting(error: unknown): undefined {
  if (!isRaftError(error, 'RAFT_STORAGE_LOCKED')) throw error;
}

function lineOf(change: Change<Uint8Array>, codec: CodecName | undefined): string {
  if (change.type === 'delete') return printable(JSON.stringify(change));
  const { value } = change;
  // Print an undecodable value as base64, so that it does not stop the watch and hide later
  // changes.
  return jsonOfEntry(
    change,
    tryOrUndefined(() => jsonOfStored(value, codec)) ?? jsonOfUnreadable(value),
  );
}
