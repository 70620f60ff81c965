/**
 * Tests that the optional behaviour of a worker (`worker/policies.ts`) stays off the path of an
 * ordinary job.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';

test('a job without options runs no code of any policy, apart from its conditions @slow', async (t) => {
  const program = join(import.meta.dirname, 'fixtures/plain-job.ts');

  const { stdout } = await promisify(execFile)(process.execPath, [program]);

  const ofWorker = JSON.parse(stdout).filter((path) => /^(worker|groups|maintenance)\//.test(path));
  t.deepEqual(ofWorker.sort(), [
    'maintenance/maintenance.ts',
    'worker/attempt.ts',
    'worker/claim-loop.ts',
    'worker/commit.ts',
    'worker/demand.ts',
    'worker/hooks.ts',
    'worker/job.ts',
    'worker/listeners.ts',
    'worker/outcome.ts',
    'worker/pending-outcomes.ts',
    'worker/policies.ts',
    'worker/rotation.ts',
    'worker/slots.ts',
    'worker/task.ts',
    'worker/worker.ts',
  ]);
});
