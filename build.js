/**
 * Builds the package in lib/, from scratch. It checks no types: `npx tsc` does that.
 *
 * The source needs no build to run. See build/for-source.ts for its threads and pages.
 */
import { buildPackage } from './build/package.ts';

process.chdir(import.meta.dirname);
await buildPackage();
