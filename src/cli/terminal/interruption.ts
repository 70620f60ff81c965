/**
 * Shuts a CLI command down when the process receives a signal or can no longer write to standard
 * output, for example because the pipe was closed.
 *
 * The first interruption is graceful: `Interruption.signal` aborts, and the command closes its
 * cluster. On a second signal, or if closing takes too long, the process exits immediately,
 * together with its threads. Either way the `exit` event is emitted last, which removes the
 * temporary directories (`ScratchDirectory`).
 */
import { constants } from 'node:os';
import { platform } from '../../base/runtime/platform.ts';
import { type Clock, systemClock } from '../../base/time/clock.ts';
import { exitCode } from '../command.ts';

/**
 * How long a graceful shutdown may take. Closing a cluster stops its threads one by one, and
 * normally takes less than a second.
 */
const closeLimitMs = 5_000;

/**
 * The signals that terminate a process by default. SIGKILL cannot be handled, and SIGPROF is left
 * to profilers.
 */
const signals: readonly NodeJS.Signals[] = [
  ...(['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGBREAK'] as const),
  ...(['SIGALRM', 'SIGUSR2', 'SIGVTALRM', 'SIGXCPU'] as const),
];

/** Signals that do not terminate this process, but may matter to a child process. */
const otherSignals: readonly NodeJS.Signals[] = ['SIGUSR1', 'SIGWINCH', 'SIGTSTP', 'SIGCONT'];

let isDiverted = false;

/**
 * Sends signals to `listener` instead of interrupting the command, until the result is disposed.
 * `balsa lock` uses this while its child command runs.
 */
export function divertSignals(listener: (name: NodeJS.Signals) => void): Disposable {
  const names = [...signals, ...otherSignals];
  isDiverted = true;
  for (const name of names) process.on(name, listener);
  return {
    [Symbol.dispose]: () => {
      for (const name of names) process.off(name, listener);
      isDiverted = false;
    },
  };
}

/**
 * Interrupts this process as Ctrl-C would. In raw mode, the terminal delivers Ctrl-C as a key
 * instead of a signal.
 */
export function interruptSelf(): void {
  if (platform.hasSignals) process.kill(process.pid, 'SIGINT');
  else if (!process.emit('SIGINT', 'SIGINT')) process.exit(128 + constants.signals.SIGINT);
}

/**
 * Listens for terminating signals and output errors, and turns the first into an abort signal and
 * an exit code.
 */
export class Interruption implements Disposable {
  readonly #abort = new AbortController();
  readonly #outputErrorCode: number;
  readonly #clock: Clock;
  #exitCode: number | undefined;

  /** `outputErrorCode` is the exit code if standard output cannot be written. */
  constructor(outputErrorCode: number = exitCode.failed, clock: Clock = systemClock) {
    this.#outputErrorCode = outputErrorCode;
    this.#clock = clock;
    for (const name of signals) process.on(name, this.#onSignal);
    // These listeners are never removed, because a write can also fail after the command has
    // returned.
    process.stdout.on('error', (error) => this.#onOutputError(error));
    // A lost diagnostic message affects neither the work nor the exit code.
    process.stderr.on('error', () => {});
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** The exit code for the first interruption, or `undefined` if there has been none. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  [Symbol.dispose](): void {
    for (const name of signals) process.off(name, this.#onSignal);
  }

  readonly #onSignal = (name: NodeJS.Signals): void => {
    if (isDiverted) return;
    // Follow the shell convention of 128 plus the signal's number.
    const code = 128 + constants.signals[name];
    if (this.#exitCode !== undefined) process.exit(code);
    this.#interrupt(code, `The command was interrupted by ${name}.`);
  };

  #onOutputError(error: NodeJS.ErrnoException): void {
    if (this.#exitCode !== undefined) return;
    const why = `Cannot write to standard output: ${error.message}`;
    const isBrokenPipe = error.code === 'EPIPE';
    this.#interrupt(isBrokenPipe ? exitCode.brokenPipe : this.#outputErrorCode, why);
    if (isBrokenPipe) return;
    process.stderr.write(`balsa: ${why}\n`);
    // The command may already have returned a successful exit code, so override it at exit.
    process.once('exit', () => {
      process.exitCode ||= this.#outputErrorCode;
    });
  }

  #interrupt(code: number, why: string): void {
    this.#exitCode = code;
    this.#clock.setTimer(closeLimitMs, () => process.exit(code), { keepsAlive: false });
    this.#abort.abort(new Error(why));
  }
}
