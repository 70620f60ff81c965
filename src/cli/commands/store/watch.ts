/** `balsa watch`: prints the changes of keys as they happen. */

import type { CodecName } from '../../../api/codec.js';
import type { Change } from '../../../api/store.js';
import { storedClusterIn } from '../../../cluster/directories/stored-cluster.js';
import { orNothing } from '../../../errors.js';
import { optional, whole } from '../../../options/options.js';
import { setting } from '../../../options/setting.js';
import { dataFormat, sharedFormat } from '../../../storage/format.js';
import { sleep, systemClock } from '../../../time/clock.js';
import type { CommandMaker } from '../../command.js';
import { define } from '../../define-command.js';
import { joinRunning, type Limit } from '../../running-cluster.js';
import { printable } from '../../terminal/printable.js';
import type { Terminal } from '../../terminal/terminal.js';
import { jsonOfEntry } from './get.js';
import { anyPrefix, keysOfWords, quotedFlag } from './key-word.js';
import { codecFlag, openTarget, type TargetFlags, targetFlags } from './target.js';
import { jsonOfStored, jsonOfUnreadable } from './value-json.js';

const upgradePollMs = 200;

export const watchCommand: CommandMaker = define({
  name: 'watch',
  summary: 'print the changes of keys as they happen',
  description:
    'Prints a line of JSON for each change of a key, of the keys with a prefix, or of all keys, ' +
    'until it is interrupted. It says on standard error after which revision it begins.',
  words: { '[key]': 'the key; put -- before one that begins with a dash' },
  options: {
    ...targetFlags,
    codec: codecFlag,
    quoted: quotedFlag,
    prefix: setting('watch the keys that begin with this', anyPrefix),
    since: setting('begin after this revision', optional(whole({ min: 0 }))),
    limit: setting(
      'exit after the revision that reaches this many changes',
      optional(whole({ min: 1 })),
    ),
  },
  examples: `
Examples:
  balsa watch --prefix flag/ --data-dir data
  balsa watch ready --limit 1 --data-dir data`,
  run: async (flags, { stdout, stderr, signal }, word: string | undefined) => {
    const keys = keysOfWords(word, flags) ?? {};
    const sinceUpgrade = await waitForUpgrade(flags, { stderr, signal });
    await using target = await openTarget(flags, 'stay', signal);
    const { store, codec } = target;
    const since = flags.since ?? sinceUpgrade ?? (await store.atomic().commit({ signal })).revision;
    const revisions = store.watch<Uint8Array>(keys, { since, signal });
    stderr.write(`watching the changes after revision ${since}\n`);
    let left = flags.limit ?? Number.POSITIVE_INFINITY;
    for await (const { changes } of revisions) {
      for (const change of changes) await stdout.writeInTurn(`${lineOf(change, codec)}\n`, signal);
      left -= changes.length;
      if (left <= 0) break;
    }
    return undefined;
  },
});

/**
 * A watch must not upgrade a directory, so it waits for a program to join. Resolves to the
 * revision that such a directory had, and to `undefined` for any other store.
 */
async function waitForUpgrade(
  flags: TargetFlags,
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): Promise<number | undefined> {
  const { dataDir, timeoutMs } = flags;
  const limit = { timeoutMs, signal };
  if (dataDir === undefined || (await isWatchable(dataDir, limit))) return undefined;
  const copy = await openTarget(flags, 'look', signal);
  const reading = copy.store.atomic().commit({ signal });
  const { revision } = await reading.finally(copy[Symbol.asyncDispose]);
  stderr.write('waiting until a program has upgraded the directory of an earlier release\n');
  // While the upgrade runs, the directory may seem to hold anything.
  while (!(await isWatchable(dataDir, limit).catch(() => false))) {
    await sleep(systemClock, upgradePollMs, { signal });
    signal.throwIfAborted();
  }
  return revision;
}

async function isWatchable(dataDir: string, limit: Limit): Promise<boolean> {
  const { format } = storedClusterIn(dataDir);
  if (format === dataFormat || format < sharedFormat) return format === dataFormat;
  await using operator = await joinRunning(dataDir, limit);
  return operator !== undefined;
}

function lineOf(change: Change<Uint8Array>, codec: CodecName | undefined): string {
  if (change.type === 'delete') return printable(JSON.stringify(change));
  const { value } = change;
  // One value must not hide the changes after it.
  return jsonOfEntry(
    change,
    orNothing(() => jsonOfStored(value, codec)) ?? jsonOfUnreadable(value),
  );
}
