/**
 * Builds the `spawn` arguments with which `balsa lock` starts a command on Windows, so that the
 * command receives its arguments ("words") literally, as if no shell were involved.
 *
 * An executable is spawned directly, but a `.cmd` or `.bat` script such as npm can be run only by
 * cmd.exe. cmd.exe parses the command line, and then the script parses the arguments again. Either
 * pass could interpret a character such as `|` as syntax. Each argument is therefore quoted so that
 * its text stays inside the quotes in both passes, and an argument that cannot be protected is
 * rejected.
 */
import { statSync } from 'node:fs';
import { basename, delimiter, extname, join, resolve } from 'node:path';
import { tryOrUndefined } from '../../../base/errors.ts';
import { describe, optionError } from '../../../base/options/options.ts';

/** The arguments of `spawn`. */
export interface WindowsCommand {
  readonly file: string;
  readonly args: readonly string[];
  readonly windowsVerbatimArguments: boolean;
}

/**
 * Resolves a command and prepares its arguments. Throws `RAFT_INVALID_OPTION` for an argument that
 * cannot be passed safely to a script.
 */
export function windowsCommand(program: string, args: readonly string[]): WindowsCommand {
  const file = find(program) ?? program;
  if (!/\.(?:cmd|bat)$/i.test(file) || !isFile(file)) {
    return { file, args, windowsVerbatimArguments: false };
  }
  const line = [file, ...args].map(quoted).join(' ');
  return {
    file: systemProgram('cmd.exe'),
    // Skip AutoRun commands (/d), do not expand `!NAME!` (/v:off), and strip only the outer quotes
    // (/s).
    args: ['/d', '/v:off', '/s', '/c', `"${line}"`],
    windowsVerbatimArguments: true,
  };
}

/**
 * Returns the absolute path of a program in System32. A bare name is unsafe, because Windows
 * searches the working directory first.
 */
export function systemProgram(...path: string[]): string {
  return join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', ...path);
}

/**
 * Searches for a program as cmd.exe does. Only runnable extensions match, because `npm.cmd` has a
 * sibling `npm` that is meant for a Unix shell.
 */
function find(program: string): string | undefined {
  const { PATH = '', PATHEXT = '.COM;.EXE;.BAT;.CMD' } = process.env;
  const isRunnable = (ending: string): boolean => /^\.(?:com|exe|bat|cmd)$/i.test(ending);
  const endings = isRunnable(extname(program)) ? [''] : PATHEXT.split(';').filter(isRunnable);
  const here = process.env['NoDefaultCurrentDirectoryInExePath'] === undefined ? ['.'] : [];
  const listed = PATH.replaceAll('"', '').split(delimiter).filter(Boolean);
  const folders = basename(program) === program ? [...here, ...listed] : ['.'];
  return folders
    .flatMap((folder) => endings.map((ending) => resolve(folder, program + ending)))
    .find(isFile);
}

function isFile(path: string): boolean {
  return tryOrUndefined(() => statSync(path).isFile()) === true;
}

function quoted(word: string): string {
  // Quoting does not protect these characters. Escaping `%` is no solution either, because each
  // `call` in a script would expand `%NAME%` once more.
  if (/[%\r\n]/.test(word)) {
    const message =
      `Cannot safely pass ${describe(word)} to a .cmd or .bat script, because it contains % or ` +
      'a line break. Pass it in an environment variable instead.';
    throw optionError('a word for a .cmd or .bat script', message);
  }
  // Leave simple arguments unquoted, because scripts compare them, as in `if "%1"=="--all"`.
  if (/^[\w@+./:\\-]+$/.test(word)) return word;
  // The program that the script starts halves the backslashes before a quote and reads `""` as `"`,
  // so double both.
  const inner = word.replace(/(?<!\\)\\+(?="|$)/g, '$&$&').replaceAll('"', '""');
  return `"${inner}"`;
}
