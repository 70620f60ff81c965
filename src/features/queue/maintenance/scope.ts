/** What the steps of the upkeep share. */
import type { Adder } from '../adder.js';
import type { JobStore } from '../job-store.js';
import type { Presence } from '../worker/presence.js';
import type { Turns } from '../worker/turns.js';

export interface MaintenanceScope {
  readonly jobStore: JobStore;
  readonly adder: Adder;
  readonly presence: Presence;
  readonly turns: Turns;
}
