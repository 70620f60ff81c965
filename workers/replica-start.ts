/** The thread of one node, from bytecode. `replica.ts` is the same without other files. */
import { loadNode } from '../src/replica/node-script.js';

loadNode((url) => import(url))
  .runNode()
  .catch((error: unknown) => {
    // A program may ignore rejections, but an exception ends the thread.
    queueMicrotask(() => {
      throw error;
    });
  });
