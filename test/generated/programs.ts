/** Lists the generated programs by feature. */

import { cacheProgram } from './cache/program.ts';
import { machineProgram } from './machine/program.ts';
import { queueProgram } from './queue/program.ts';
import type { Plan } from './rounds.ts';
import { storeProgram } from './store/program.ts';

export const programs: Record<string, Plan['program']> = {
  store: storeProgram,
  queue: queueProgram,
  cache: cacheProgram,
};

/** All programs, including those that can't run on etcd. */
export const raftPrograms: typeof programs = { ...programs, machine: machineProgram };
