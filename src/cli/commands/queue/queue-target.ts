/** The flags and words that the commands of `balsa queue` share, and how they get at a queue. */
import type { BalsaStore } from '../../../api/balsa-store.js';
import { checkOption, flag } from '../../../base/options/options.js';
import { type Setting, setting, type ValuesOf } from '../../../base/options/setting.js';
import { untilAborted } from '../../../base/time/call-deadline.js';
import { type BalsaQueue, openQueue } from '../../../features/queue/index.js';
import { prefixOf, rootPrefix, rulesKeyOf } from '../../../features/queue/keys.js';
import { idOption } from '../../../features/queue/options.js';
import { nameOption } from '../../../features/shared/arguments.js';
import { exitCode } from '../../command.js';
import type { Terminal } from '../../terminal/terminal.js';
import { keyOfWord, quotedFlag, wordOfKey } from '../store/key-word.js';
import { openDecoded, type TargetFlags, targetFlags } from '../store/target.js';

export const queueFlags: typeof targetFlags & { readonly json: Setting<boolean> } = {
  ...targetFlags,
  json: setting('print one JSON object', flag(false)),
};

/** For a command whose words are names or ids. */
export const namingFlags: typeof queueFlags & { readonly quoted: Setting<boolean> } = {
  ...queueFlags,
  quoted: { ...quotedFlag, help: 'read a name or an id that begins with " as a JSON string' },
};

export type NamingFlags = ValuesOf<typeof namingFlags>;

export const queueWord = { '<queue>': 'the name of the queue' } as const;

/** Throws `RAFT_INVALID_OPTION`. */
export function idOfWord(word: string, flags: NamingFlags): string {
  return checkOption(idOption, 'the id', keyOfWord('the id', word, flags));
}

/** Reads something of all queues. */
export async function readQueues<T>(
  flags: TargetFlags,
  signal: AbortSignal,
  read: (store: BalsaStore) => Promise<T>,
): Promise<T> {
  await using target = await openDecoded(flags, { use: 'read', prefix: rootPrefix }, signal);
  return await untilAborted(read(target.store), signal);
}

/** Resolves to the exit code. A misspelt name must not look like an empty queue. */
export async function withQueue(
  { word, use, flags }: { word: string; use: 'read' | 'write'; flags: Omit<NamingFlags, 'json'> },
  { stderr, signal }: Terminal,
  code: (queue: BalsaQueue<unknown>, store: BalsaStore) => Promise<number>,
): Promise<number> {
  const name = checkOption(nameOption, 'the queue', keyOfWord('the queue', word, flags));
  const prefix = prefixOf(name);
  await using target = await openDecoded(flags, { use, prefix }, signal);
  const { store } = target;
  const { done } = await store.keys({ prefix }, { limit: 1, signal }).next();
  // A pause outlasts a `clear`, which deletes all other keys.
  const exists = !done || (await store.has(rulesKeyOf(name), { signal }));
  if (exists) return await code(openQueue<unknown>(store, name), store);
  stderr.write(`balsa: there is no queue ${wordOfKey(name)}\n`);
  return exitCode.unmet;
}
