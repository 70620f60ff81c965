/**
 * Worker thread entry point for one Raft node. It loads the node's code from a separate bundled
 * script, so that V8 bytecode can be reused, and runs the node. The `balsa/worker` export does the
 * same job as a single file.
 */
import { loadNode } from '../src/replica/node/node-script.ts';

loadNode((url) => import(url))
  .runNode()
  .catch((error: unknown) => {
    // Rethrow as an uncaught exception, which terminates the thread. The application may be
    // configured to ignore unhandled rejections.
    queueMicrotask(() => {
      throw error;
    });
  });
