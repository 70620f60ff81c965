/**
 * Tab completion for the interactive shell of `balsa chi`, which runs chistributed commands. It
 * completes command names, options, node names, partition names and script paths.
 */
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { commands } from './commands/commands.ts';
import type { OptionSpec } from './commands/options.ts';

/** The names that are available for completion. `Run` satisfies this interface. */
export interface Vocabulary {
  readonly nodes: ReadonlyMap<string, unknown>;
  readonly partitions: ReadonlyMap<string | null, unknown>;
  /** With `isStrict`, only the commands of the original chistributed are offered. */
  readonly options: { readonly isStrict?: boolean };
}

/** The possible completions of the last word of a line. */
export interface Completion {
  /** The end of the line, which a candidate would replace. */
  readonly fragment: string;
  readonly candidates: readonly string[];
}

/** Completes the last word of `line`, which is the text up to the cursor. */
export function completeLine(line: string, vocabulary: Vocabulary): Completion {
  const text = line.trimStart();
  if (text.startsWith('@')) {
    const fragment = text.replace(/^@@?\s*/, '');
    return { fragment, candidates: paths(fragment) };
  }
  const words = text.split(/\s+/);
  const fragment = words.at(-1) ?? '';
  const known = [...commands].filter(([name, { isInOriginal }]) => {
    return !name.startsWith('_') && (isInOriginal || !vocabulary.options.isStrict);
  });
  const names = known.map(([name]) => name);
  const [command = ''] = words;
  if (words.length === 1) return matching(fragment, names);
  if (command === 'load') return { fragment, candidates: paths(fragment) };
  const specs = names.includes(command) ? commands.get(command)?.options : undefined;
  if (specs === undefined) return { fragment, candidates: [] };
  const before = words.at(-2) ?? '';
  const taken = specs.find((spec) => spec.takes !== 'nothing' && isWrittenAs(spec, before));
  if (taken !== undefined) return completeValue(command, taken, fragment, vocabulary);
  const options = specs.flatMap(({ short, long }) =>
    short === undefined ? [long] : [short, long],
  );
  return matching(fragment, [...options, '--help']);
}

function completeValue(
  command: string,
  { long }: OptionSpec,
  fragment: string,
  vocabulary: Vocabulary,
): Completion {
  const nodes = [...vocabulary.nodes.keys()];
  const partitions = [...vocabulary.partitions.keys()].filter((name) => name !== null);
  switch (long) {
    case '--node_id':
      return matching(fragment, nodes);
    case '--partition':
    case '--partition2': {
      // The value is a comma-separated list, so complete its last name.
      const listed = fragment.split(',');
      const rest = nodes.filter((node) => !listed.slice(0, -1).includes(node));
      return matching(listed.at(-1) ?? '', rest);
    }
    case '--name':
      return matching(fragment, command === 'remove_partition' ? partitions : []);
    default:
      return { fragment, candidates: [] };
  }
}

function isWrittenAs({ short, long }: OptionSpec, word: string): boolean {
  return word === short || word === long;
}

function matching(fragment: string, all: readonly string[]): Completion {
  return { fragment, candidates: all.filter((one) => one.startsWith(fragment)) };
}

/**
 * Returns the directories and `.chi` files that start with `fragment`, or nothing if the directory
 * cannot be read.
 */
function paths(fragment: string): string[] {
  const folder = fragment.endsWith('/') ? fragment : dirname(fragment);
  const prefix = fragment === '' || folder === '.' ? '' : join(folder, '/');
  try {
    return readdirSync(fragment === '' ? '.' : folder, { withFileTypes: true })
      .filter((entry) => entry.isDirectory() || entry.name.endsWith('.chi'))
      .map((entry) => `${prefix}${entry.name}${entry.isDirectory() ? '/' : ''}`)
      .filter((path) => path.startsWith(fragment));
  } catch {
    return [];
  }
}
