/**
 * `balsa bench sync` compares two ways to write and `fdatasync` a 4 KiB page: with blocking calls
 * (`inTheCall`), and with the promise API, which uses the Node.js thread pool (`throughThePool`).
 *
 * The difference shows what waiting for the disk asynchronously would add to each write to the Raft
 * log. The two ways alternate on one preallocated file, and no cluster is involved.
 */
import { fdatasyncSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../src/base/time/clock.ts';
import { countLatency, emptyLatencies, summarizeLatencies } from '../src/lab/load/latency.ts';
import { type Benchmark, benchmark, latencyColumns } from './harness/benchmark.ts';
import * as settings from './harness/settings.ts';
import { Subject } from './harness/subject.ts';

/** The size of the test file, which equals that of a log segment. */
const fileBytes = 2 ** 24;

export const sync: Benchmark = benchmark({
  name: 'sync',
  summary: 'compare blocking and thread-pool disk syncs',
  question: 'How long does a disk sync take as a blocking call, and through the thread pool?',
  method:
    'This benchmark writes 4 KiB to a file and syncs it with `fdatasync`. It alternates ' +
    'between blocking calls (`in the call`) and asynchronous calls, which use the Node.js ' +
    'thread pool.',
  options: { seconds: { ...settings.seconds, default: 2 }, dataDir: settings.dataDir },
  examples: { '4 KiB': '' },
  tiny: '--seconds 0.1',
  run: async ({ seconds, dataDir }, context) => {
    using subject = new Subject({ dataDir }, context);
    await using file = await open(join(subject.path, 'sync'), 'w');
    await file.writeFile(Buffer.alloc(fileBytes));
    await file.datasync();
    const page = Buffer.alloc(4_096, 'a');
    const [inTheCall, throughThePool] = [emptyLatencies(), emptyLatencies()];
    const endMs = systemClock.nowMs() + 1_000 * seconds;
    for (let at = 0; systemClock.nowMs() < endMs; at = (at + page.length) % fileBytes) {
      context.signal.throwIfAborted();
      const beganMs = systemClock.nowMs();
      writeSync(file.fd, page, 0, page.length, at);
      fdatasyncSync(file.fd);
      const betweenMs = systemClock.nowMs();
      await file.write(page, 0, page.length, at);
      await file.datasync();
      countLatency(throughThePool, systemClock.nowMs() - betweenMs);
      countLatency(inTheCall, betweenMs - beganMs);
    }
    return {
      inTheCall: summarizeLatencies([inTheCall]),
      throughThePool: summarizeLatencies([throughThePool]),
      disk: subject.disk,
    };
  },
  rows: ({ inTheCall, throughThePool }) => [
    { how: 'in the call', latencyMicros: inTheCall },
    { how: 'through the thread pool', latencyMicros: throughThePool },
  ],
  columns: [{ head: 'method', of: ({ how }) => how }, ...latencyColumns],
});
