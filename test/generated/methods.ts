/**
 * Collects all methods that an agent can execute. Each name includes its feature, as in
 * `queue.add`.
 */
import type { Methods } from './agent.ts';
import { cacheMethods } from './cache/methods.ts';
import { machineMethods } from './machine/methods.ts';
import { queueMethods } from './queue/methods.ts';
import { storeMethods } from './store/methods.ts';

export const methods: Methods = {
  ...storeMethods,
  ...queueMethods,
  ...cacheMethods,
  ...machineMethods,
};
