/**
 * Checks synchronously whether a program is installed, so that the tests that need it can be
 * declared as skipped.
 */
import { spawnSync } from 'node:child_process';

export function isInstalled(program: 'etcd' | 'h2load'): boolean {
  return spawnSync(program, ['--version']).error === undefined;
}
