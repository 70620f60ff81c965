/**
 * Runs `app.ts` in several processes: node cluster.js
 *
 * SIGHUP replaces them one by one, and SIGINT or SIGTERM stops them. This process knows nothing of
 * the store: one of the workers is its host, and another one takes over when that ends.
 */
import cluster, { type Worker } from 'node:cluster';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

const workerCount = Number(process.env['WORKERS'] ?? 4);
/** A worker that is still busy so long after SIGTERM is killed. */
const stopMsMax = 30_000;

/** The workers that shall run. Each is replaced if it dies after it has begun to listen. */
const wanted = new Set<Worker>();
let isStopping = false;
let reloading = Promise.resolve();

/** Resolves to whether the worker has begun to listen. */
function start(): Promise<boolean> {
  const worker = cluster.fork();
  let hasListened = false;
  wanted.add(worker);
  return new Promise((resolve) => {
    worker.once('listening', () => {
      hasListened = true;
      resolve(true);
    });
    worker.once('exit', () => {
      if (wanted.delete(worker) && hasListened) void start();
      resolve(false);
    });
  });
}

async function stop(worker: Worker): Promise<void> {
  if (!wanted.delete(worker)) return;
  const timer = setTimeout(() => worker.process.kill('SIGKILL'), stopMsMax);
  worker.process.kill('SIGTERM');
  await once(worker, 'exit');
  clearTimeout(timer);
}

/** If a new worker does not start, the old ones stay. */
async function reload(): Promise<void> {
  for (const worker of [...wanted]) {
    if (!wanted.has(worker)) continue;
    if (isStopping || !(await start())) return;
    await stop(worker);
  }
  console.log('reloaded');
}

function stopAll(): void {
  isStopping = true;
  for (const worker of wanted) void stop(worker);
}

cluster.setupPrimary({ exec: fileURLToPath(new URL('./app.js', import.meta.url)) });
process.on('SIGINT', stopAll).on('SIGTERM', stopAll);
process.on('SIGHUP', () => {
  reloading = reloading.then(reload);
});

const started = await Promise.all(Array.from({ length: workerCount }, start));
if (started.includes(false) && !isStopping) process.exitCode = 1;
