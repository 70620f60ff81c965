/** The thread of one node, from its script. `balsa/worker` does the same in a single file. */
import { loadNode } from '../src/replica/node/node-script.js';

loadNode((url) => import(url))
  .runNode()
  .catch((error: unknown) => {
    // A program may ignore rejections, but an exception ends the thread.
    queueMicrotask(() => {
      throw error;
    });
  });
