/**
 * What a command has around it: two streams, whether a person looks at them, and the signal that
 * ends it.
 */
import { fstatSync, writeFileSync } from 'node:fs';
import pc from 'picocolors';

type Colours = ReturnType<typeof pc.createColors>;

/** A stream that a command writes to. */
export interface Output {
  write(text: string | Uint8Array): void;
  /** Writes, and waits while the reader lags. Rejects with the reason of the signal. */
  writeInTurn(text: string, signal: AbortSignal): Promise<void>;
  /** Whether a person looks at it: progress is shown there only. */
  readonly isTerminal: boolean;
  /** Identity functions off a terminal, and where `NO_COLOR` asks for none. */
  readonly colours: Colours;
}

export interface Terminal {
  /** What was asked for. */
  readonly stdout: Output;
  /** What goes on meanwhile, and what went wrong. */
  readonly stderr: Output;
  /** Aborted when the command is to close what it has opened and end. */
  readonly signal: AbortSignal;
}

/** The terminal of this process. */
export function createTerminal(signal: AbortSignal): Terminal {
  const { stdout, stderr, env } = process;
  const results = fstatSync(stdout.fd).isFile() ? wholeWrites(stdout) : stdout;
  return { stdout: createOutput(results, env), stderr: createOutput(stderr, env), signal };
}

/** A disk that fills up takes a part of a write. Node.js drops the rest in silence. */
function wholeWrites(stream: typeof process.stdout): Stream {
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

/** What is needed of a stream of the process. */
export interface Stream {
  readonly isTTY?: boolean;
  /** Returns false if the reader lags. Then it calls `written` when the text has left. */
  write(text: string | Uint8Array, written?: () => void): unknown;
}

export function createOutput(
  stream: Stream,
  env: Readonly<Record<string, string | undefined>>,
): Output {
  const isTerminal = stream.isTTY === true;
  // Not picocolors' own guess: it colours the logs of every CI, which are no terminal.
  const isPlain = (env['NO_COLOR'] ?? '') !== '' || env['TERM'] === 'dumb';
  return {
    write: (text) => {
      stream.write(text);
    },
    writeInTurn: async (text, signal) => {
      signal.throwIfAborted();
      let goOn = (): void => {};
      const written = new Promise<void>((resolve) => {
        goOn = resolve;
      });
      if (stream.write(text, goOn) !== false) return;
      signal.addEventListener('abort', goOn);
      await written;
      signal.removeEventListener('abort', goOn);
      signal.throwIfAborted();
    },
    isTerminal,
    colours: pc.createColors(isTerminal && !isPlain),
  };
}
