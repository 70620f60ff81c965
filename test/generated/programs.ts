/** The generated programs, by their feature. */

import { queueProgram } from './queue/program.js';
import type { Plan } from './rounds.js';
import { storeProgram } from './store/program.js';

export const programs: Record<string, Plan['program']> = {
  store: storeProgram,
  queue: queueProgram,
};
