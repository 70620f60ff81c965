/** Finds out whether a thread can import some modules, in a thread that does nothing else. */
import { Worker, workerData } from 'node:worker_threads';
import { sleep, systemClock } from '../../time/clock.js';
import type { Inheritance } from './preloads.js';

const trialMark = 'a trial import of balsa';

/** Whether this thread is such a trial. */
export const isTrial: boolean = workerData === trialMark;

/** False if the thread cannot start, or if an import throws or takes longer than `timeoutMs`. */
export async function canImport(
  urls: readonly string[],
  inheritance: Inheritance,
  timeoutMs: number,
): Promise<boolean> {
  const imports = urls.map((url) => `await import(${JSON.stringify(url)});`).join('');
  const report = `(await import('node:worker_threads')).parentPort.postMessage('${trialMark}')`;
  const entry = new URL(`data:text/javascript,${encodeURIComponent(imports + report)}`);
  let thread: Worker | undefined;
  let hasImported = false;
  const until = new Promise((resolve) => {
    thread = new Worker(entry, { ...inheritance, workerData: trialMark });
    thread.on('error', resolve).on('exit', resolve);
    thread.on('message', (message) => {
      hasImported ||= message === trialMark;
      if (hasImported) resolve(undefined);
    });
  }).catch(() => undefined);
  await sleep(systemClock, timeoutMs, { until });
  await thread?.terminate();
  return hasImported;
}
