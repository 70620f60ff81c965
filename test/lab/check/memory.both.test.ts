/** A history that needs more memory than the checker may use gets the verdict `unknown`. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { checkCalls, type Model } from '../../../src/lab/index.js';
import { hangMs } from '../../support/hang.js';
import { soak, test } from '../../support/soak.js';

const program = fileURLToPath(new URL('fixtures/small-heap.js', import.meta.url));

async function outcomeOf(name: string): Promise<string> {
  const words = ['--max-old-space-size=64', program, name];
  return (await promisify(execFile)(process.execPath, words, { timeout: hangMs })).stdout.trim();
}

test('checkCalls gives up on a model with large states before the heap is full @slow', async (t) => {
  t.is(await outcomeOf('large states'), 'unknown memory 1');
});

soak('checkHistory gives up on a hard history, and keeps the order that it found', async (t) => {
  t.is(await outcomeOf('hard store'), 'unknown memory 1');
});

test('a search that reaches the size limit of a Map gives up for lack of memory', (t) => {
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
