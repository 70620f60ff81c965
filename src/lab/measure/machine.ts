/**
 * Describes the environment of a measurement: the hardware, operating system and Node.js version,
 * and the Git commit of the code. Benchmarks and reports print this alongside their results.
 */
import { execFile } from 'node:child_process';
import { realpath } from 'node:fs/promises';
import { arch, availableParallelism, cpus, platform, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { packageFile } from '../../built-file.ts';

export interface MachineDescription {
  /** The CPU model, as reported by the operating system. */
  readonly cpu: string;
  /** The number of threads that can run in parallel. */
  readonly cores: number;
  readonly memoryBytes: number;
  /** The platform and architecture, such as `linux x64`. */
  readonly system: string;
  /** The Node.js version, such as `v20.20.2`. */
  readonly node: string;
}

export function describeMachine(): MachineDescription {
  return {
    cpu: cpus()[0]?.model.trim() ?? 'unknown',
    cores: availableParallelism(),
    memoryBytes: totalmem(),
    system: `${platform()} ${arch()}`,
    node: process.version,
  };
}

const ownRoot = fileURLToPath(packageFile(''));

/**
 * Returns the short hash of the commit being measured, followed by `+` if the code has uncommitted
 * changes. Returns `undefined` if `root` is not the root of a Git clone.
 */
export async function describeCommit(root: string = ownRoot): Promise<string | undefined> {
  try {
    const top = await git(root, 'rev-parse', '--show-toplevel');
    // An installed package may be inside the application's repository, whose commit is irrelevant.
    if ((await realpath(top)) !== (await realpath(root))) return undefined;
    const commit = await git(root, 'rev-parse', '--short=12', 'HEAD');
    // Ignore the docs, because generating a report modifies them.
    const code = ['.', ':!docs', ':!*.md'];
    const changes = await git(root, 'status', '--porcelain', '--untracked-files=no', '--', ...code);
    return changes === '' ? commit : `${commit}+`;
  } catch {
    return undefined;
  }
}

async function git(root: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)('git', args, { cwd: root, timeout: 5_000 });
  return stdout.trim();
}
