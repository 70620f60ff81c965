/**
 * Implements `balsa compile`, which precompiles the script that each Raft node runs and saves the
 * V8 bytecode in the package directory. Node threads then start faster, because they skip
 * compilation. The bytecode is valid only for the current versions of balsa and Node.js.
 */
import { RaftError } from '../../base/errors.ts';
import { assertNodeJs } from '../../base/runtime/engine.ts';
import { writeBytecode } from '../../replica/node/node-script.ts';
import type { CommandMaker } from '../command.ts';
import { define } from '../define-command.ts';

export const compileCommand: CommandMaker = define({
  name: 'compile',
  summary: 'precompile bytecode so that nodes start faster',
  description:
    "Compiles the code that each Raft node runs and saves the bytecode in balsa's package " +
    'directory, so that node threads start faster. Run it again after you update balsa or Node.js.',
  examples: `
Examples:
  balsa compile`,
  run: async (_options, { stdout }) => {
    assertNodeJs('"balsa compile"', 'the Node.js code cache');
    try {
      stdout.write(`Saved the bytecode to ${writeBytecode()}\n`);
    } catch (cause) {
      const message =
        `Cannot save the bytecode that speeds up balsa's startup (${(cause as Error).message}). ` +
        "Make balsa's package directory writable, or skip this command, since balsa also " +
        'works without it.';
      throw new RaftError('RAFT_STORAGE_FAILED', message, { cause });
    }
  },
});
