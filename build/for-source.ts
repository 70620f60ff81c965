/**
 * Bundles the threads and the pages of the current source into .cache/bundles/. A program that runs
 * the source calls this script when it first needs one of them (`bundleFile` in src/built-file.ts).
 *
 * Browsers don't run TypeScript, and a node's thread would take many times longer to start if it
 * loaded its modules one by one. Run this script in the root of the clone.
 */
import { buildPages } from './pages.ts';
import { buildThreads } from './threads.ts';

await Promise.all([buildThreads('.cache/bundles', (module) => `${module}.ts`), buildPages()]);
