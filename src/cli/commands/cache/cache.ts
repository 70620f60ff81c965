/**
 * Implements `balsa cache list` and `balsa cache clear`, which let an operator inspect and empty
 * the caches that applications keep in a store through `balsa/cache`. The commands work directly on
 * the caches' keys, so the application does not need to be running.
 */

import { count, percent } from '../../../base/format/figures.ts';
import { alignedLines } from '../../../base/format/table.ts';
import { checkOption, flag } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { printable } from '../../../base/runtime/printable.ts';
import { untilAborted } from '../../../base/time/call-deadline.ts';
import { rootPrefix } from '../../../features/cache/format/keys.ts';
import {
  type CacheOverview,
  cacheNamesFrom,
  cacheOverviewOf,
  clearCache,
} from '../../../features/cache/overview.ts';
import { nameOption } from '../../../features/shared/arguments.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { formatKey, parseKey, quotedFlag } from '../store/key-argument.ts';
import { openDecoded, targetFlags } from '../store/target.ts';

const listFlags = { ...targetFlags, json: setting('print one JSON object', flag(false)) };

const listCommand: CommandMaker = define({
  name: 'list',
  summary: 'list caches with their sizes, limits and hit ratios',
  description:
    "Lists the caches by name. The limit is the 'bytesMax' option of the newest process that " +
    'uses the cache. Hits, misses and evictions are counted since the cache was created or ' +
    'last cleared.\n\n' +
    'With --json, the output is an object with a "caches" array. Each element has the ' +
    'fields of cache.stats() and the name of the cache: "name", "entries", "bytes", ' +
    '"bytesMax", "hits", "misses", "hitRatio", "loads" and "evictions".',
  examples: `
Examples:
  balsa cache list --data-dir data

Sample output:
  cache  entries      bytes      limit   hits  misses  hit ratio  evictions
  pages       37  2,227,205  4,194,304  1,778      37     98.0 %          0`,
  options: listFlags,
  run: list,
});

const clearCommand: CommandMaker = define({
  name: 'clear',
  summary: 'delete all entries of a cache',
  description:
    'Deletes all entries of a cache, like cache.clear(). ' +
    'The application then has to load each value again.',
  examples: `
Examples:
  balsa cache clear pages --data-dir data`,
  words: { '<cache>': 'the name of the cache' },
  options: {
    ...targetFlags,
    quoted: { ...quotedFlag, help: 'parse a name that starts with " as a JSON string' },
  },
  run: async (flags, { stderr, signal }, word: string) => {
    const name = checkOption(nameOption, 'the cache', parseKey('the cache', word, flags));
    await using target = await openDecoded(flags, { use: 'write', prefix: rootPrefix }, signal);
    if (await clearCache(target.store, name)) return exitCode.ok;
    stderr.write(
      `balsa: Cache ${formatKey(name)} does not exist. Run "balsa cache list" to see the caches.\n`,
    );
    return exitCode.unmet;
  },
});

export const cacheCommand: CommandMaker = define({
  name: 'cache',
  summary: 'list or clear caches',
  description:
    "Lists or clears the caches created by balsa/cache, or by an adapter with the 'bytesMax' " +
    'option, whether or not the application is running. The default subcommand is "list".',
  options: listFlags,
  run: list,
  commands: [listCommand, clearCommand],
  examples: `
Examples:
  balsa cache list --data-dir data
  balsa cache clear pages --data-dir data

Additional exit codes:
  4  the cache does not exist or has no keys`,
});

async function list(
  flags: ValuesOf<typeof listFlags>,
  { stdout, signal }: Terminal,
): Promise<undefined> {
  await using target = await openDecoded(flags, { use: 'read', prefix: rootPrefix }, signal);
  const caches: CacheOverview[] = [];
  for await (const name of cacheNamesFrom(target.store)) {
    caches.push(await untilAborted(cacheOverviewOf(target.store, name), signal));
  }
  const head = ['cache', 'entries', 'bytes', 'limit', 'hits', 'misses', 'hit ratio', 'evictions'];
  const rows = caches.map(({ name, entries, bytes, bytesMax, hits, misses, ...cache }) => [
    formatKey(name),
    ...[entries, bytes, bytesMax, hits, misses].map(count),
    hits + misses > 0 ? percent(cache.hitRatio) : '',
    count(cache.evictions),
  ]);
  const lines = flags.json ? [printable(JSON.stringify({ caches }))] : alignedLines({ head, rows });
  stdout.write(`${lines.join('\n')}\n`);
}
