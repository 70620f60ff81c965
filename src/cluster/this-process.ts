/**
 * Describes the current process to the other processes that use the same data directory, so that
 * operators (such as CLI commands) can show who runs or uses a store.
 */
import { basename } from 'node:path';
import { wallClockMs } from '../base/time/clock.ts';
import { type ProcessRun, processNameMax } from '../sharing/socket/presence.ts';

/**
 * Returns the pid, a short name and the current time. Command-line arguments are omitted, because
 * they may contain secrets.
 */
export function thisProcess(): ProcessRun {
  const { pid, title, argv, argv0, execPath } = process;
  const hasOwnTitle = ![argv0, execPath, basename(execPath), ''].includes(title);
  const name = hasOwnTitle ? title : basename(argv[1] ?? execPath);
  return { pid, name: name.slice(0, processNameMax), since: wallClockMs() };
}
