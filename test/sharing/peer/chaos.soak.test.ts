/**
 * Tests that a shared store keeps its consistency guarantees while its processes, including the
 * host, are killed, closed, exited, replaced and frozen. The checks are in chaos/run.ts. Set
 * `BALSA_SEED` to get different faults and calls. The processes record all of their calls and
 * results, which together form the history that is checked.
 */
import type { ExecutionContext } from 'ava';
import type { Operation } from '../../../src/lab/check/operation.ts';
import { soak } from '../../support/soak.ts';
import { type FaultName, faults } from './chaos/faults.ts';
import type { Freeze } from './chaos/processes.ts';
import { type Plan, type Run, runChaos } from './chaos/run.ts';

const seed = Number(process.env['BALSA_SEED'] ?? 1);
const smallLog = { entryBytesMax: 16_384, checkpointBytes: 16_384 };
const allFaults = Object.keys(faults) as FaultName[];

/**
 * Whether another process's call was pending in the middle of the freeze, and got no response
 * during it.
 */
function hasWaited(call: Operation, { id, from, to }: Freeze): boolean {
  const { invocation, invokedAt, completion, completedAt = 0 } = call;
  if (invocation.client?.startsWith(`process ${id},`)) return false;
  const middle = (from + to) / 2;
  if (invokedAt > middle || completedAt < middle) return false;
  return completedAt > to || completion?.error === 'RAFT_TIMEOUT';
}

function checkFaultsWereFelt(t: ExecutionContext, { history, hostFreezes }: Run): void {
  const calls = history.filter(({ invocation }) => invocation.client?.startsWith('process'));
  const writes = calls.filter(({ op }) => op !== 'watch' && op !== 'lock');
  t.true(
    writes.some(({ completion }) => completion === undefined),
    'a process ended in the middle of a call',
  );
  t.true(
    hostFreezes.some((freeze) => writes.some((call) => hasWaited(call, freeze))),
    'a call waited for a process that was frozen',
  );
}

soak(
  'the history of three processes passes the consistency checks when their host is killed',
  async (t) => {
    const { history } = await runChaos(t, {
      seed,
      processCount: 3,
      options: { size: 1 },
      hasMachine: false,
      workloads: ['transactions', 'locks'],
      faults: ['kill the host'],
    });

    t.true(history.some(({ op, outcome }) => op === 'lock' && outcome === 'ok'));
  },
);

const plans: Record<string, Pick<Plan, 'options' | 'hasMachine' | 'workloads'>> = {
  'three nodes': { options: {}, hasMachine: false, workloads: ['transactions', 'locks', 'leases'] },
  'one node without a thread, a custom machine and a small log': {
    options: { size: 1, threads: 0, ...smallLog },
    hasMachine: true,
    workloads: ['outcomes', 'watches', 'register'],
  },
  'five nodes on one thread and a small log': {
    options: { size: 5, threads: 1, ...smallLog },
    hasMachine: true,
    workloads: ['bursts', 'cas'],
  },
};

for (const [index, [name, plan]] of Object.entries(plans).entries()) {
  soak(
    `the history of four processes passes the consistency checks under faults, with ${name}`,
    async (t) => {
      // The plans share the faults, and each has a long freeze.
      const share = allFaults.filter((_, at) => (at + seed) % 3 === index);
      const own = [...new Set<FaultName>([...share, 'freeze the host'])];
      const all = { ...plan, seed: 10 * seed + index, processCount: 4, faults: own };

      checkFaultsWereFelt(t, await runChaos(t, all));
    },
  );
}
