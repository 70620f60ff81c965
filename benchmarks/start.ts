/**
 * `balsa bench start` measures cold-start time: how long it takes to import balsa, and to get from
 * `createCluster` to the first acknowledged write.
 *
 * Each case is a small generated program that runs in a fresh Node.js process and prints its own
 * timing. For reference, some cases only start bare worker threads, which is the least that
 * starting a node can cost.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { ms } from '../src/base/format/figures.ts';
import { spreadOf } from '../src/base/format/spread.ts';
import { integer } from '../src/base/options/options.ts';
import { setting } from '../src/base/options/setting.ts';
import { moduleFile } from '../src/built-file.ts';
import type { ClusterOptions } from '../src/cluster/public-options.ts';
import { openScript } from '../src/replica/node/node-script.ts';
import { type Benchmark, benchmark } from './harness/benchmark.ts';

interface Case {
  readonly what: string;
  /** The source of an ES module that prints the measured time in ms. */
  readonly program: string;
}

const importBalsa = `await import(${JSON.stringify(moduleFile('src/index').href)})`;

const cases: readonly Case[] = [
  { what: "import 'balsa'", program: timed(importBalsa) },
  { what: '3 nodes, threads: 0', program: firstWrites(1, { threads: 0 }) },
  { what: '1 node', program: firstWrites(1, { size: 1 }) },
  { what: '1 bare thread', program: bareThreads(1) },
  { what: '3 nodes', program: firstWrites(1, {}) },
  { what: '3 bare threads', program: bareThreads(3) },
  { what: '10 clusters at once', program: firstWrites(10, {}) },
  { what: '30 bare threads', program: bareThreads(30) },
];

export const start: Benchmark = benchmark({
  name: 'start',
  summary: "measure a new cluster's time to its first write",
  question: 'How long does a new cluster take to complete its first write?',
  method:
    'This benchmark starts a fresh process that imports balsa, creates in-memory clusters and ' +
    'writes one key to each. The time runs from the `createCluster` call until all writes are ' +
    'acknowledged, and is the median over the rounds. For comparison, a `bare thread` loads ' +
    'nothing and sends one message, so no node can start faster. Nodes start faster after ' +
    '`balsa compile` has cached their bytecode.',
  options: {
    rounds: setting(
      'number of times to measure each row',
      integer({ min: 1, max: 1_000, default: 9 }),
    ),
  },
  examples: { 'in a fresh process': '' },
  tiny: '--rounds 1',
  run: async ({ rounds }, { signal, reportProgress }) => {
    const runs = cases.map((one) => ({ ...one, timesMs: [] as number[] }));
    // The cases are interleaved, so that a temporary slowdown of the machine affects all of them.
    for (let round = 0; round < rounds; round += 1) {
      reportProgress(round / rounds, `round ${round + 1}`);
      for (const { program, timesMs } of runs) timesMs.push(await measure(program, signal));
    }
    const starts = runs.map(({ program: _, ...one }) => ({
      ...one,
      spread: spreadOf(one.timesMs),
    }));
    return { starts, hasBytecode: openScript().cachedDataRejected === false };
  },
  rows: ({ starts }) => starts,
  columns: [
    { head: 'measurement', of: ({ what }) => what },
    { head: 'time', show: ms, hasRange: true, of: ({ spread }) => spread.median },
  ],
});

const run = promisify(execFile);

async function measure(program: string, signal: AbortSignal): Promise<number> {
  const args = ['--input-type=module', '-e', program];
  const { stdout } = await run(process.execPath, args, { signal });
  return Number(stdout);
}

function timed(statement: string): string {
  return `const began = performance.now(); ${statement}; console.log(performance.now() - began);`;
}

/** Returns a program that concurrently creates this many clusters and writes one key to each. */
function firstWrites(clusters: number, options: ClusterOptions): string {
  return `
    const { createCluster } = ${importBalsa};
    async function serve() {
      const cluster = await createCluster(${JSON.stringify(options)});
      await cluster.set('key', 1);
      return cluster;
    }
    ${timed(`const all = await Promise.all(Array.from({ length: ${clusters} }, serve))`)}
    for (const cluster of all) await cluster.close();`;
}

/**
 * Returns a program that starts this many empty worker threads and waits for a message from each.
 */
function bareThreads(threads: number): string {
  const source = "require('node:worker_threads').parentPort.postMessage(1)";
  return `
    import { once } from 'node:events';
    import { Worker } from 'node:worker_threads';
    const start = () => once(new Worker("${source}", { eval: true, execArgv: [] }), 'message');
    ${timed(`await Promise.all(Array.from({ length: ${threads} }, start))`)}`;
}
