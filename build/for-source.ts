/**
 * Bundles the threads and the pages of the current source into .cache/bundles/. A program that runs
 * the source calls this script when it first needs one of them (`bundleFile` in src/built-file.ts).
 *
 * Browsers don't run TypeScript, and a node's thread would take many times longer to start if it
 * loaded its modules one by one.
 */
import { buildPages } from './pages.ts';
import { buildThreads } from './threads.ts';

process.chdir(`${import.meta.dirname}/..`);
await Promise.all([buildThreads('.cache/bundles', (module) => `${module}.ts`), buildPages()]);
