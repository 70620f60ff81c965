/** Lists the generated programs by feature. */

import { cacheProgram } from './cache/program.js';
import { machineProgram } from './machine/program.js';
import { queueProgram } from './queue/program.js';
import type { Plan } from './rounds.js';
import { storeProgram } from './store/program.js';

export const programs: Record<string, Plan['program']> = {
  store: storeProgram,
  queue: queueProgram,
  cache: cacheProgram,
};

/** All programs, including those that can't run on etcd. */
export const raftPrograms: typeof programs = { ...programs, machine: machineProgram };
