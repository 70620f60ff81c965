/** Bugs in a shared store: the gateway, host failover, and restarting failed nodes. */
import type { Mutant } from '../mutant.ts';

const healer = 'sharing/peer/healer.ts';
const gateway = 'sharing/gateway/gateway.ts';
const danger = "a risk of balsa's design";

const bugs: readonly Mutant[] = [
  {
    id: 'sick-host',
    title:
      "a shared store's host process does not restart its failed nodes, " +
      'but keeps the data directory locked',
    seen: 'balsa 059256b; t4db/t4#124',
    edits: [{ file: healer, find: "this.#state !== 'watching' ||", replace: 'true ||' }],
  },
  {
    id: 'host-never-steps-down',
    title:
      'a host process that cannot restart its nodes retries forever instead of letting ' +
      'another process take over',
    seen: danger,
    edits: [{ file: healer, find: 'delayMs === urgentPauseMs.max', replace: 'false' }],
  },
  {
    id: 'waiters-poll',
    title:
      "during a host failover, client processes poll the new host's socket instead of " +
      'sleeping until it is ready',
    seen: 'balsa 059256b',
    edits: [
      {
        file: 'sharing/peer/host-search.ts',
        find: 'await sleepWhileBusy(folder, signal)',
        replace: 'false',
      },
    ],
  },
  {
    id: 'relay-keeps-request-ids',
    title:
      'the host process relays requests without remapping their ids, ' +
      'so a response goes to the wrong client process',
    seen: danger,
    edits: [
      {
        file: 'sharing/gateway/relay.ts',
        find: '(this.#lastId % requestIdMax) + 1',
        replace: 'frame.correlationId',
      },
    ],
  },
  {
    id: 'takeover-frees-locks',
    title:
      'after a host failover, client processes that have not reconnected yet are ' +
      'treated as dead and lose their locks',
    seen: danger,
    edits: [
      {
        file: gateway,
        find: 'this.#holds.expect(livenessSockets);',
        replace: 'for (const owner of livenessSockets.splice(0)) this.#owners.left(owner);',
      },
    ],
  },
];

export const sharing: readonly Mutant[] = bugs.map((bug) => ({ ...bug, sharing: true }));
