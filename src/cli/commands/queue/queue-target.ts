/**
 * Defines the flags and arguments that the `balsa queue` subcommands share, and opens the store and
 * the job queue that they name. A "word" is a raw command-line argument.
 */
import type { Store } from '../../../api/store.ts';
import { checkOption, flag } from '../../../base/options/options.ts';
import { type Setting, setting, type ValuesOf } from '../../../base/options/setting.ts';
import { untilAborted } from '../../../base/time/call-deadline.ts';
import { openQueue, type Queue } from '../../../features/queue/index.ts';
import { prefixOf, rootPrefix, rulesKeyOf } from '../../../features/queue/keys.ts';
import { idOption } from '../../../features/queue/options.ts';
import { nameOption } from '../../../features/shared/arguments.ts';
import { exitCode } from '../../command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { formatKey, parseKey, quotedFlag } from '../store/key-argument.ts';
import { openDecoded, type TargetFlags, targetFlags } from '../store/target.ts';

export const queueFlags: typeof targetFlags & { readonly json: Setting<boolean> } = {
  ...targetFlags,
  json: setting('print one JSON object', flag(false)),
};

/** The flags of a command whose arguments are queue names or job ids, which adds `--quoted`. */
export const namingFlags: typeof queueFlags & { readonly quoted: Setting<boolean> } = {
  ...queueFlags,
  quoted: { ...quotedFlag, help: 'parse a name or id that starts with " as a JSON string' },
};

export type NamingFlags = ValuesOf<typeof namingFlags>;

export const queueWord = { '<queue>': 'the name of the queue' } as const;

/** Parses a command-line argument as a job id. Throws `RAFT_INVALID_OPTION` if it is invalid. */
export function parseJobId(word: string, flags: NamingFlags): string {
  return checkOption(idOption, 'the id', parseKey('the id', word, flags));
}

/** Opens the store for reading and calls `read` with it, for commands that cover all queues. */
export async function readQueues<T>(
  flags: TargetFlags,
  signal: AbortSignal,
  read: (store: Store) => Promise<T>,
): Promise<T> {
  await using target = await openDecoded(flags, { use: 'read', prefix: rootPrefix }, signal);
  return await untilAborted(read(target.store), signal);
}

/**
 * Opens the queue that `word` names, calls `code` with it, and resolves to the exit code. If the
 * queue does not exist, it prints an error and resolves to 4, so that a misspelled name is not
 * mistaken for an empty queue.
 */
export async function withQueue(
  { word, use, flags }: { word: string; use: 'read' | 'write'; flags: Omit<NamingFlags, 'json'> },
  { stderr, signal }: Terminal,
  code: (queue: Queue<unknown>, store: Store) => Promise<number>,
): Promise<number> {
  const name = checkOption(nameOption, 'the queue', parseKey('the queue', word, flags));
  const prefix = prefixOf(name);
  await using target = await openDecoded(flags, { use, prefix }, signal);
  const { store } = target;
  const { done } = await store.keys({ prefix }, { limit: 1, signal }).next();
  // A paused queue exists even after `clear`, which deletes all of its keys except the pause
  // setting.
  const exists = !done || (await store.has(rulesKeyOf(name), { signal }));
  if (exists) return await code(openQueue<unknown>(store, name), store);
  stderr.write(
    `balsa: Queue ${formatKey(name)} does not exist. Run "balsa queue list" to see the queues.\n`,
  );
  return exitCode.unmet;
}
