/**
 * The limits that a directory records, so that a command can open it as its program would.
 *
 * Those of sessions decide which writes in the log are repeats, so other limits could replay it to
 * another state. The others say what may be written, and how long the entries of the log are.
 */
import { checkOptions } from '../../options.js';
import type { StoredLimits } from '../../storage/descriptions.js';
import { leadingNodes, readIdentity } from '../../storage/directory/identity.js';
import { readOnlyFileSystem } from '../../storage/file-system/file-system.js';
import { storeBytesDefault } from '../../store/capacity.js';
import { clusterOptions, type ResolvedOptions } from '../options.js';
import { orNothing } from './stored-codec.js';

const names: readonly (keyof ResolvedOptions & string)[] = [
  'entryBytesMax',
  'valueBytesMax',
  'storeBytesMax',
  'outstandingMax',
  'sessionsMax',
  'sessionTtlMs',
];

/** Those that differ from the defaults; `undefined` if none does. */
export function limitsToRecord(options: ResolvedOptions): StoredLimits | undefined {
  const standard: Partial<Record<string, unknown>> = { ...checkOptions(clusterOptions, {}) };
  // Keys and values never have more than the default.
  const own = { ...options, storeBytesMax: Math.min(options.storeBytesMax, storeBytesDefault) };
  const changed = names.filter((name) => own[name] !== standard[name]);
  if (changed.length === 0) return undefined;
  return Object.fromEntries(changed.map((name) => [name, own[name] as number]));
}

/** What the directories of these nodes record, as options. It only looks, and checks nothing. */
export function recordedLimits(directories: readonly string[]): StoredLimits {
  const nodes = directories.flatMap((directory) => {
    const identity = orNothing(() => readIdentity(readOnlyFileSystem, directory));
    return identity === undefined ? [] : [{ identity }];
  });
  const records = leadingNodes(nodes).map(({ identity }) => JSON.stringify(identity.limits ?? {}));
  // A node that has missed the last start has the limits of an earlier one.
  const count = (record: string): number => records.filter((other) => other === record).length;
  const [leading = '{}'] = records.toSorted((a, b) => count(b) - count(a));
  const limits = Object.entries(JSON.parse(leading) as StoredLimits);
  // A later release may record more.
  return Object.fromEntries(limits.filter(([name]) => names.some((known) => known === name)));
}
