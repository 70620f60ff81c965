/**
 * Tests that the linearizability checker returns the verdict `unknown`, instead of crashing, when
 * its search needs more memory than is available.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { checkCalls, type Model } from '../../../src/lab/index.ts';
import { hangMs } from '../../support/hang.ts';
import { soak, test } from '../../support/soak.ts';

const program = fileURLToPath(new URL('fixtures/small-heap.ts', import.meta.url));

async function outcomeOf(name: string): Promise<string> {
  const words = ['--max-old-space-size=64', program, name];
  return (await promisify(execFile)(process.execPath, words, { timeout: hangMs })).stdout.trim();
}

test('checkCalls() returns unknown before a model with large states fills the heap @slow', async (t) => {
  t.is(await outcomeOf('large states'), 'unknown memory 1');
});

soak(
  'checkHistory() returns unknown when a search runs out of memory, and keeps its partial linearization',
  async (t) => {
    t.is(await outcomeOf('hard store'), 'unknown memory 1');
  },
);

test('reaching the maximum size of a Map is reported as running out of memory', (t) => {
  const model: Model<number, null, null> = {
    name: 'full',
    initial: 0,
    step: () => {
      throw new RangeError('Map maximum size exceeded');
    },
    keyOf: String,
  };

  t.like(checkCalls(model, [{ input: null, outcome: 'ok', invokedAt: 0, completedAt: 1 }]), {
    verdict: 'unknown',
    exhausted: 'memory',
  });
});
