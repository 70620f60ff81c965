/** The most memory that this process has had. */
import { existsSync, readFileSync } from 'node:fs';

const status = '/proc/self/status';

/**
 * The peak of resident memory, as the operating system has noted it: samples would miss a short
 * one. On Linux, `maxRSS` begins with the memory of the parent process, and `VmHWM` does not.
 */
export function peakResidentBytes(): number {
  const text = existsSync(status) ? readFileSync(status, 'utf8') : '';
  const [, kibibytes = process.resourceUsage().maxRSS] = /^VmHWM:\s*(\d+) kB$/m.exec(text) ?? [];
  return 1_024 * Number(kibibytes);
}
