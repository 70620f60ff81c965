/**
 * Implements `balsa compile`, which precompiles the script that each Raft node runs and saves the
 * V8 bytecode in the package directory. Node threads then start faster, because they skip
 * compilation. The bytecode is valid only for the current versions of balsa and Node.js.
 */
import { RaftError } from '../../base/errors.js';
import { assertNodeJs } from '../../base/runtime/engine.js';
import { writeBytecode } from '../../replica/node/node-script.js';
import type { CommandMaker } from '../command.js';
import { define } from '../define-command.js';

export const compileCommand: CommandMaker = define({
  name: 'compile',
  summary: 'let nodes start faster on this version of Node.js',
  description:
    'Compiles the code of a node, and saves the bytecode in the folder of this package. Then ' +
    'no thread has to compile it. Run it again after an update of balsa or Node.js.',
  run: async (_options, { stdout }) => {
    assertNodeJs('balsa compile', 'the code cache of Node.js');
    try {
      stdout.write(`wrote ${writeBytecode()}\n`);
    } catch (cause) {
      const advice = 'run this where the package can be changed; balsa also works without it';
      const message = `the bytecode was not saved: ${(cause as Error).message}; ${advice}`;
      throw new RaftError('RAFT_STORAGE_FAILED', message, { cause });
    }
  },
});
