/**
 * Runs code in a throwaway worker thread, to find out how it behaves there before a real thread
 * depends on it. For example, the cluster uses `canImport` to determine which of the application's
 * preloads (such as a TypeScript loader) a node's thread needs to import a custom state machine.
 */
import { workerData } from 'node:worker_threads';
import { newThread } from '../../base/runtime/new-thread.ts';
import { CallDeadline } from '../../base/time/call-deadline.ts';
import { systemClock } from '../../base/time/clock.ts';
import type { Inheritance } from './preloads.ts';

const trialMark = 'a trial import of balsa';

/** Whether the current thread is one of these trial threads. */
export const isTrial: boolean = workerData?.mark === trialMark;

interface Trial {
  readonly inheritance: Inheritance;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /**
   * Available to the code as `input`. Large data must not be part of the code, because with source
   * maps enabled, the time to format a stack trace grows with the code's size.
   */
  readonly input?: Uint8Array;
}

/**
 * Whether a thread with the given `execArgv` and `env` can import all the modules. Returns false if
 * the thread cannot start, or if importing throws or takes longer than `timeoutMs`.
 */
export async function canImport(
  urls: readonly string[],
  inheritance: Inheritance,
  timeoutMs: number,
): Promise<boolean> {
  const imports = urls.map((url) => `await import(${JSON.stringify(url)});`).join('');
  return await runTrial(imports, { inheritance, timeoutMs }).then(
    () => true,
    () => false,
  );
}

/**
 * Runs `body`, the source of an async function's body, in a new thread, and resolves to its result.
 * Rejects if it throws, exits, times out or is aborted. The thread is always terminated afterwards.
 */
export async function runTrial(body: string, trial: Trial): Promise<unknown> {
  const { inheritance, timeoutMs, signal, input } = trial;
  const source = `import { parentPort, workerData } from 'node:worker_threads';
    const result = await (async (input) => {${body}})(workerData.input);
    parentPort.postMessage(['${trialMark}', result]);`;
  const entry = new URL(`data:text/javascript,${encodeURIComponent(source)}`);
  const thread = newThread(entry, { ...inheritance, workerData: { mark: trialMark, input } });
  const late = (): Error =>
    new Error(`Loading the module in a worker thread took longer than ${timeoutMs} ms.`);
  using deadline = new CallDeadline({ clock: systemClock, signals: [signal], timeoutMs, late });
  const result = new Promise((resolve, reject) => {
    thread.on('error', reject).on('exit', (code) => {
      reject(new Error(`The worker thread that was loading the module exited with code ${code}.`));
    });
    thread.on('message', (message) => message?.[0] === trialMark && resolve(message[1]));
  });
  try {
    return await deadline.race(result);
  } finally {
    await thread.terminate();
  }
}
