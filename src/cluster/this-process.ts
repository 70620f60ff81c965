/** What this process tells operators about itself. */
import { basename } from 'node:path';
import { wallClockMs } from '../base/time/clock.js';
import { type ProcessRun, processNameMax } from '../sharing/socket/presence.js';

/** Its arguments are left out, because they may hold secrets. */
export function thisProcess(): ProcessRun {
  const { pid, title, argv, argv0, execPath } = process;
  const hasOwnTitle = ![argv0, execPath, basename(execPath), ''].includes(title);
  const name = hasOwnTitle ? title : basename(argv[1] ?? execPath);
  return { pid, name: name.slice(0, processNameMax), since: wallClockMs() };
}
