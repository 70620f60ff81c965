/**
 * The `Terminal` that every CLI command receives: its standard output and standard error, and the
 * signal that tells it to stop. Each stream knows whether it is a TTY and whether to use colour,
 * and supports writing with backpressure.
 */

import { fstatSync, writeFileSync } from 'node:fs';
import { type Colours, createColours } from '../../base/format/colours.ts';
import { withResolvers } from '../../base/runtime/promises.ts';

/** A stream that a command writes to. */
export interface Output {
  write(text: string | Uint8Array): void;
  /**
   * Writes `text`, and waits if the stream applies backpressure. Rejects with the signal's reason.
   */
  writeWithBackpressure(text: string, signal: AbortSignal): Promise<void>;
  /** Whether the stream is a TTY. Progress bars are shown only on a TTY. */
  readonly isTerminal: boolean;
  /**
   * Colouring functions. They return the text unchanged if the stream is not a TTY, `NO_COLOR` is
   * set or `TERM` is `dumb`.
   */
  readonly colours: Colours;
}

export interface Terminal {
  /** For the command's results. */
  readonly stdout: Output;
  /** For progress and errors. */
  readonly stderr: Output;
  /** Aborts when the command should close what it has opened and exit. */
  readonly signal: AbortSignal;
}

/** Creates the `Terminal` for this process's standard streams. */
export function createTerminal(signal: AbortSignal): Terminal {
  const { stdout, stderr, env } = process;
  const results = fstatSync(stdout.fd).isFile() ? checkedFileStream(stdout) : stdout;
  return { stdout: createOutput(results, env), stderr: createOutput(stderr, env), signal };
}

/**
 * Wraps a standard output that is redirected to a file, so that each write either completes or
 * emits an error. On a full disk, Node.js would write part of the data and silently drop the rest.
 */
function checkedFileStream(stream: typeof process.stdout): Stream {
  return {
    write: (text) => {
      try {
        writeFileSync(stream.fd, text);
      } catch (error) {
        stream.emit('error', error);
      }
    },
  };
}

/** The part of a process stream that `Output` needs. */
export interface Stream {
  readonly isTTY?: boolean;
  /**
   * Returns false to signal backpressure, and then calls `written` once the text has been flushed.
   */
  write(text: string | Uint8Array, written?: () => void): unknown;
}

export function createOutput(
  stream: Stream,
  env: Readonly<Record<string, string | undefined>>,
): Output {
  const isTerminal = stream.isTTY === true;
  // `FORCE_COLOR` is ignored, so that a pipe never receives escape sequences.
  const isPlain = (env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb';
  return {
    write: (text) => {
      stream.write(text);
    },
    writeWithBackpressure: async (text, signal) => {
      signal.throwIfAborted();
      const { promise: written, resolve } = withResolvers();
      const resume = (): void => resolve();
      if (stream.write(text, resume) !== false) return;
      signal.addEventListener('abort', resume);
      await written;
      signal.removeEventListener('abort', resume);
      signal.throwIfAborted();
    },
    isTerminal,
    colours: createColours({ isEnabled: isTerminal && !isPlain }),
  };
}
