/** The limit that `ulimit -v` sets for this process. */
import { readFileSync } from 'node:fs';

/** Bytes of address space that the process may still take. Infinity: no limit is known. */
export function addressSpaceLeft(): number {
  try {
    const limit = /^Max address space +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'));
    if (limit === null) return Number.POSITIVE_INFINITY;
    const taken = /^VmSize:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'));
    return Number(limit[1]) - 1_024 * Number(taken?.[1] ?? 0);
  } catch {
    // Only Linux has these files, and the permission model of Node.js may hide them.
    return Number.POSITIVE_INFINITY;
  }
}
