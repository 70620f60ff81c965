/** Packages that balsa is compared with, and does not depend on. */
import { createRequire } from 'node:module';
import { join } from 'node:path';

/** The exports of a package, if the working directory or `NODE_PATH` has it. */
export function loadInstalled<Exports>(name: string): Exports | undefined {
  try {
    return createRequire(join(process.cwd(), 'any'))(name);
  } catch {
    return undefined;
  }
}
