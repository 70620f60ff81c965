/**
 * Infers the node names for a `.chi` script that is run without a configuration, by scanning it for
 * `start` commands. A `.chi` script is a test script in the language of chistributed, a course
 * simulator.
 */
import { dirname } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { commands } from './commands/commands.ts';
import { parseOptions } from './commands/options.ts';
import { readLine } from './line.ts';
import { PythonError } from './python.ts';
import { loadedFile, readScript, type Script } from './script.ts';

/**
 * Returns the nodes that a script's `start` commands name, in order of first mention.
 *
 * Loaded scripts are scanned too, and unreadable ones are skipped. Anything after `quit` is
 * ignored.
 */
export async function nodesStarted(script: Script): Promise<string[]> {
  const names = new Set<string>();
  const seen = new Set<string>([script.path]);
  /** Collects the names in one script. Resolves to whether it reached `quit`. */
  const collect = async ({ path, lines }: Script): Promise<boolean> => {
    for (const raw of lines) {
      const line = readLine(raw);
      if (line?.kind !== 'command') continue;
      if (line.name === 'quit') return true;
      try {
        if (line.name === 'start') addNode(names, line.argumentText);
        const isLoad = line.name === 'load' || line.name === '_relative_load';
        const file = isLoad ? loadedFile(line.argumentText) : undefined;
        if (file === undefined) continue;
        const loaded = await readScript(file, line.name === 'load' ? '.' : dirname(path));
        if (seen.has(loaded.path)) continue;
        seen.add(loaded.path);
        if (await collect(loaded)) return true;
      } catch (error) {
        // Ignore errors in the line here. They are reported when it is run.
        if (!(error instanceof PythonError || error instanceof RaftError)) throw error;
      }
    }
    return false;
  };
  await collect(script);
  return [...names];
}

function addNode(names: Set<string>, argumentText: string): void {
  const startOptions = commands.get('start')?.options ?? [];
  const { texts, refused, helpCount } = parseOptions(startOptions, argumentText);
  const id = texts.get('node_id');
  if (id !== undefined && refused === undefined && helpCount === 0) names.add(id);
}
