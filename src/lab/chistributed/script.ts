/**
 * Reads chistributed script (`.chi`) files, and keeps track of the lines that remain to be run. A
 * script can `load` other scripts, so `ScriptLines` holds a stack of them.
 */
import { readFile, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { RaftError } from '../../base/errors.ts';
import { decodeText, TextError } from '../text/line-reader.ts';
import { splitWords, withoutQuotes } from './line.ts';

/** A script that has been read into memory. */
export interface Script {
  /** The absolute path. */
  readonly path: string;
  readonly lines: readonly string[];
}

export interface ScriptLine {
  readonly text: string;
  /** The file and line number, for error messages. */
  readonly where: string;
}

/** The maximum size of a script. */
const scriptBytesMax = 64 * 1024 * 1024;

/** The maximum number of loads, which stops a script that loads itself. */
const loadsMax = 1_000;

/**
 * Reads a whole script. A leading `~` in the path means the home directory.
 *
 * Rejects with `RAFT_INVALID_SCRIPT`, using the original chistributed's message, if the file is
 * missing, not a regular file (a directory, a pipe), empty, binary, too large or unreadable.
 */
export async function readScript(file: string, directory: string = '.'): Promise<Script> {
  const path = resolve(directory, file.replace(/^~(?=\/|$)/, homedir()));
  const bytes = await readBytes(path);
  if (bytes.length === 0) throw invalid(`${path} is empty`);
  const lines = textOf(bytes, path).split('\n');
  if (lines.at(-1) === '') lines.pop();
  return { path, lines };
}

/**
 * The lines that remain to be run. A loaded script runs before the rest of the script that loaded
 * it.
 */
export class ScriptLines {
  readonly #frames: { readonly script: Script; next: number }[] = [];
  #loads = 0;

  /** Returns the next line, or `undefined` when all scripts have finished. */
  next(): ScriptLine | undefined {
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      const line = frame.script.lines[frame.next];
      frame.next += 1;
      if (line !== undefined) return { text: line, where: `${frame.script.path}:${frame.next}` };
      this.#frames.pop();
    }
    return undefined;
  }

  /** Inserts a script before the remaining lines. */
  insert(script: Script): void {
    this.#frames.push({ script, next: 0 });
  }

  /**
   * Loads the script named by the arguments of a `load` command. The path is relative to the
   * working directory or, with `isRelative`, to the directory of the running script. Rejects with
   * `RAFT_INVALID_SCRIPT`.
   */
  async load(argumentText: string, options: { readonly isRelative: boolean }): Promise<void> {
    const file = loadedFile(argumentText);
    if (file === undefined) throw invalid('load command requires a file path:');
    const running = this.#frames.at(-1);
    if (running === undefined) this.#loads = 0;
    if (this.#loads >= loadsMax) {
      throw invalid(
        `${file} was not loaded, because the limit of ${loadsMax} loads was reached. Check ` +
          'whether the scripts load each other in a cycle.',
      );
    }
    this.#loads += 1;
    const isRelative = options.isRelative && running !== undefined;
    this.insert(await readScript(file, isRelative ? dirname(running.script.path) : '.'));
  }
}

/** Returns the file name in the arguments of a `load` command. */
export function loadedFile(argumentText: string): string | undefined {
  const [word] = splitWords(argumentText);
  return word === undefined ? undefined : withoutQuotes(word);
}

async function readBytes(path: string): Promise<Uint8Array> {
  try {
    const found = await stat(path);
    if (!found.isFile()) throw invalid(`${path} does not exist or is not a file`);
    if (found.size > scriptBytesMax) throw invalid(`${path} exceeds the 64 MiB limit for scripts.`);
    return await readFile(path);
  } catch (error) {
    if (error instanceof RaftError) throw error;
    const code = error instanceof Error && 'code' in error ? error.code : undefined;
    const isMissing = code === 'ENOENT' || code === 'ENOTDIR';
    const why = isMissing ? 'does not exist or is not a file' : `cannot be read (${String(code)})`;
    throw invalid(`${path} ${why}`, error);
  }
}

function textOf(bytes: Uint8Array, path: string): string {
  try {
    return decodeText(bytes);
  } catch (error) {
    throw error instanceof TextError
      ? invalid(`${path} cannot be read: ${error.message}`, error)
      : error;
  }
}

function invalid(message: string, cause?: unknown): RaftError {
  return new RaftError('RAFT_INVALID_SCRIPT', message, cause === undefined ? {} : { cause });
}
