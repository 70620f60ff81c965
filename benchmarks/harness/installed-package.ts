/**
 * Loads the optional npm packages that benchmarks compare balsa with, such as ioredis. They are not
 * dependencies of balsa, so they are looked up in the user's working directory.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';

/**
 * Returns a package's exports, or `undefined` if it cannot be loaded from the working directory or
 * `NODE_PATH`.
 */
export function loadInstalled<Exports>(name: string): Exports | undefined {
  try {
    return createRequire(join(process.cwd(), 'any'))(name);
  } catch {
    return undefined;
  }
}
