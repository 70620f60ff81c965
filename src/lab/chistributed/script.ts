/** Script files: reading them, and the lines still to run. */
import { readFile, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { RaftError } from '../../base/errors.js';
import { decodeText, TextError } from '../text/line-reader.js';
import { splitWords, withoutQuotes } from './line.js';

/** A script that was read. */
export interface Script {
  /** Absolute. */
  readonly path: string;
  readonly lines: readonly string[];
}

export interface ScriptLine {
  readonly text: string;
  /** Its file and its number, for messages. */
  readonly where: string;
}

/** A script is at most this long. */
const scriptBytesMax = 64 * 1024 * 1024;

/** Scripts load this many files at most, so that a script that loads itself ends. */
const loadsMax = 1_000;

/**
 * Reads a script, whole.
 *
 * `~` is the home directory. Rejects with `RAFT_INVALID_SCRIPT` and the tool's text for what is
 * missing, not a file (a directory, a pipe), empty, binary, too long or not readable.
 */
export async function readScript(file: string, directory: string = '.'): Promise<Script> {
  const path = resolve(directory, file.replace(/^~(?=\/|$)/, homedir()));
  const bytes = await readBytes(path);
  if (bytes.length === 0) throw invalid(`${path} is empty`);
  const lines = textOf(bytes, path).split('\n');
  if (lines.at(-1) === '') lines.pop();
  return { path, lines };
}

/** The lines that are still to run. A script that is loaded goes before the rest. */
export class ScriptLines {
  readonly #frames: { readonly script: Script; next: number }[] = [];
  #loads = 0;

  /** The next line; `undefined` when all scripts are at their end. */
  next(): ScriptLine | undefined {
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      const line = frame.script.lines[frame.next];
      frame.next += 1;
      if (line !== undefined) return { text: line, where: `${frame.script.path}:${frame.next}` };
      this.#frames.pop();
    }
    return undefined;
  }

  /** Puts a script before the lines that are left. */
  insert(script: Script): void {
    this.#frames.push({ script, next: 0 });
  }

  /**
   * Loads what the arguments of `load` name: relative to the working directory, or to the
   * directory of the script that is running. Rejects with `RAFT_INVALID_SCRIPT`.
   */
  async load(argumentText: string, options: { readonly isRelative: boolean }): Promise<void> {
    const file = loadedFile(argumentText);
    if (file === undefined) throw invalid('load command requires a file path:');
    const running = this.#frames.at(-1);
    if (running === undefined) this.#loads = 0;
    if (this.#loads >= loadsMax) {
      throw invalid(`${file} was not loaded: scripts load each other without end`);
    }
    this.#loads += 1;
    const isRelative = options.isRelative && running !== undefined;
    this.insert(await readScript(file, isRelative ? dirname(running.script.path) : '.'));
  }
}

/** The file that the arguments of `load` name. */
export function loadedFile(argumentText: string): string | undefined {
  const [word] = splitWords(argumentText);
  return word === undefined ? undefined : withoutQuotes(word);
}

async function readBytes(path: string): Promise<Uint8Array> {
  try {
    const found = await stat(path);
    if (!found.isFile()) throw invalid(`${path} does not exist or is not a file`);
    if (found.size > scriptBytesMax) throw invalid(`${path} is longer than 64 MiB`);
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
