/** All that an agent can do. A method is named by its feature, as in `queue.add`. */
import type { Methods } from './agent.js';
import { cacheMethods } from './cache/methods.js';
import { machineMethods } from './machine/methods.js';
import { queueMethods } from './queue/methods.js';
import { storeMethods } from './store/methods.js';

export const methods: Methods = {
  ...storeMethods,
  ...queueMethods,
  ...cacheMethods,
  ...machineMethods,
};
