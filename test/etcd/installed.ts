/** Tests that need a program are skipped without it. They must know before they are declared. */
import { spawnSync } from 'node:child_process';

export function isInstalled(program: 'etcd' | 'h2load'): boolean {
  return spawnSync(program, ['--version']).error === undefined;
}
