/**
 * Collects all methods that an agent can execute. Each name includes its feature, as in
 * `queue.add`.
 */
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
