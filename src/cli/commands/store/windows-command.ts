/**
 * How Windows starts a program with words, as if there were no shell.
 *
 * Only cmd.exe runs a `.cmd` or `.bat` script, such as npm. It reads the line first, and the script
 * reads the words again. So each word stands in quotes that neither of them ever leaves.
 */
import { statSync } from 'node:fs';
import { basename, delimiter, extname, join, resolve } from 'node:path';
import { orNothing } from '../../../base/errors.js';
import { invalidValue } from '../../../base/options/options.js';

/** The arguments of `spawn`. */
export interface WindowsCommand {
  readonly file: string;
  readonly args: readonly string[];
  readonly windowsVerbatimArguments: boolean;
}

/** Throws `RAFT_INVALID_OPTION` for a word that a script cannot get. */
export function windowsCommand(program: string, args: readonly string[]): WindowsCommand {
  const file = find(program) ?? program;
  if (!/\.(?:cmd|bat)$/i.test(file) || !isFile(file)) {
    return { file, args, windowsVerbatimArguments: false };
  }
  const line = [file, ...args].map(quoted).join(' ');
  return {
    file: systemProgram('cmd.exe'),
    // No AutoRun commands, no expansion of `!NAME!`, and only the outer quotes are taken off.
    args: ['/d', '/v:off', '/s', '/c', `"${line}"`],
    windowsVerbatimArguments: true,
  };
}

/** By its whole path, because Windows looks in the working directory first. */
export function systemProgram(...path: string[]): string {
  return join(process.env['SystemRoot'] ?? 'C:\\Windows', 'System32', ...path);
}

/** Searches as cmd.exe does. Beside `npm.cmd` lies `npm`, which is for a Unix shell. */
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
  return orNothing(() => statSync(path).isFile()) === true;
}

function quoted(word: string): string {
  // Quotes do not protect these. Each `call` in a script would expand `%NAME%` once more.
  if (/[%\r\n]/.test(word)) {
    const expected = 'no % and no line break; pass such a text in an environment variable';
    throw invalidValue('a word for a .cmd or .bat script', word, expected);
  }
  // Scripts compare such words, as in `if "%1"=="--all"`.
  if (/^[\w@+./:\\-]+$/.test(word)) return word;
  // The program behind the script halves the backslashes before a quote, and reads `""` as `"`.
  const inner = word.replace(/(?<!\\)\\+(?="|$)/g, '$&$&').replaceAll('"', '""');
  return `"${inner}"`;
}
