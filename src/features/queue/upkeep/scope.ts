/** What the steps of the upkeep share. */
import type { Adder } from '../adder.js';
import type { Ledger } from '../ledger.js';
import type { Presence } from '../worker/presence.js';
import type { Turns } from '../worker/turns.js';

export interface UpkeepScope {
  readonly ledger: Ledger;
  readonly adder: Adder;
  readonly presence: Presence;
  readonly turns: Turns;
}
