/**
 * Ends a command from outside: by a signal, or because nobody reads what it writes.
 *
 * The first time is a request: the signal aborts, the command closes its cluster. The second time,
 * or when closing takes too long, the process ends at once, and its threads with it. Either way
 * `exit` is emitted last, which removes the temporary directories (`ScratchDirectory`).
 */
import { constants } from 'node:os';
import { platform } from '../../base/runtime/platform.js';
import { type Clock, systemClock } from '../../base/time/clock.js';
import { exitCode } from '../command.js';

/** Closing a cluster ends its threads one after the other; it has never needed a second. */
const closeLimitMs = 5_000;

/** They end a process that does not listen. SIGKILL cannot be heard; SIGPROF is for profilers. */
const signals: readonly NodeJS.Signals[] = [
  ...(['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGBREAK'] as const),
  ...(['SIGALRM', 'SIGUSR2', 'SIGVTALRM', 'SIGXCPU'] as const),
];

/** They mean something to a program that runs below this one, and do not end this one. */
const otherSignals: readonly NodeJS.Signals[] = ['SIGUSR1', 'SIGWINCH', 'SIGTSTP', 'SIGCONT'];

let isDiverted = false;

/** Until it is disposed, signals go to the listener, and do not end the command. */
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

/** Does what Ctrl-C does. A terminal in raw mode passes it on as a key. */
export function interruptSelf(): void {
  if (platform.hasSignals) process.kill(process.pid, 'SIGINT');
  else if (!process.emit('SIGINT', 'SIGINT')) process.exit(128 + constants.signals.SIGINT);
}

export class Interruption implements Disposable {
  readonly #abort = new AbortController();
  readonly #clock: Clock;
  #exitCode: number | undefined;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
    for (const name of signals) process.on(name, this.#onSignal);
    // They stay: a write may fail after the command has ended, too.
    process.stdout.on('error', (error) => this.#onOutputError(error));
    // A remark that nobody hears changes neither the work nor its exit code.
    process.stderr.on('error', () => {});
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** The exit code of the first interruption; `undefined` while there was none. */
  get exitCode(): number | undefined {
    return this.#exitCode;
  }

  [Symbol.dispose](): void {
    for (const name of signals) process.off(name, this.#onSignal);
  }

  readonly #onSignal = (name: NodeJS.Signals): void => {
    if (isDiverted) return;
    // As a shell counts.
    const code = 128 + constants.signals[name];
    if (this.#exitCode !== undefined) process.exit(code);
    this.#interrupt(code, `ended by ${name}`);
  };

  #onOutputError(error: NodeJS.ErrnoException): void {
    if (this.#exitCode !== undefined) return;
    const why = `cannot write to standard output: ${error.message}`;
    const isUnread = error.code === 'EPIPE';
    this.#interrupt(isUnread ? exitCode.brokenPipe : exitCode.failed, why);
    if (isUnread) return;
    process.stderr.write(`balsa: ${why}\n`);
    // The command may have returned its exit code already.
    process.once('exit', () => {
      process.exitCode ||= exitCode.failed;
    });
  }

  #interrupt(code: number, why: string): void {
    this.#exitCode = code;
    this.#clock.setTimer(closeLimitMs, () => process.exit(code), { keepsAlive: false });
    this.#abort.abort(new Error(why));
  }
}
