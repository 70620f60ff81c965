/**
 * Reads the current process's peak memory use, for benchmarks and tests that measure balsa's
 * memory.
 */
import { existsSync, readFileSync } from 'node:fs';

const status = '/proc/self/status';

/**
 * Returns the peak resident memory as recorded by the operating system, because sampling would miss
 * a short peak. On Linux this reads `VmHWM`, since `maxRSS` there starts from the parent process's
 * memory.
 */
export function peakResidentBytes(): number {
  const text = existsSync(status) ? readFileSync(status, 'utf8') : '';
  const [, kibibytes = process.resourceUsage().maxRSS] = /^VmHWM:\s*(\d+) kB$/m.exec(text) ?? [];
  return 1_024 * Number(kibibytes);
}
