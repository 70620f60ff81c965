/** Follows the manual's installation instructions, using a fresh clone of the checkout. */
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { directoryOf, type Lifetime } from '../support/directory.ts';
import { root, run } from './project.ts';

/** Creates a git repository with the checkout's current files and no build output. */
export async function freshClone(t: Lifetime): Promise<string> {
  const clone = join(directoryOf(t), 'balsa');
  const listed = await run(root, 'git', 'ls-files', '-z', '-co', '--exclude-standard');
  for (const path of listed.stdout.split('\0').filter(Boolean)) {
    if (existsSync(join(root, path))) cpSync(join(root, path), join(clone, path));
  }
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  await run(clone, 'git', 'init');
  await run(clone, 'git', 'add', '.');
  await run(clone, 'git', ...author, 'commit', '--no-gpg-sign', '--no-verify', '-m', 'all');
  return clone;
}

/** The lines of a page that match a pattern. Throws if there is none. */
export function linesOf(page: string, pattern: RegExp): string[] {
  const lines = readFileSync(join(root, page), 'utf8').split('\n');
  const found = lines.filter((line) => pattern.test(line));
  if (found.length === 0) throw new Error(`${page} has no line that matches ${pattern}`);
  return found;
}

export const packCommands: readonly string[] = linesOf('docs/install.md', /^npm ci && npm pack/);

/** The commands that docs/install.md labels with the name of a package manager. */
export function commandsFor(label: string, source: 'archive' | 'git', clone: string): string[] {
  const argument = source === 'git' ? 'git' : 'tgz';
  const lines = linesOf('docs/install.md', new RegExp(`^\\w.*${argument}.* # .*\\b${label}\\b`));
  return lines.map((line) => line.replaceAll('/path/to/balsa', clone));
}

/** Runs commands in a shell until one fails. Resolves to their warnings. */
export async function follow(cwd: string, commands: readonly string[]): Promise<string> {
  return (await run(cwd, 'sh', '-ec', commands.join('\n'))).stderr;
}
