/**
 * The thread of one node. A thread that wants to run the node itself imports this file with `#here`
 * behind its URL.
 */
import { runNode, startNode } from '../src/replica/node/node.js';

export { startNode as startHere };

if (!import.meta.url.endsWith('#here')) await runNode();
