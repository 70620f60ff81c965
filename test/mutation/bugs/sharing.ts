/** The gateway, the takeover and the healing of a shared store. */
import type { Mutant } from '../mutant.js';

const healer = 'sharing/peer/healer.js';
const gateway = 'sharing/gateway/gateway.js';
const danger = 'a danger of this design';

const bugs: readonly Mutant[] = [
  {
    id: 'sick-host',
    title: 'a host whose nodes have failed leaves them down, and keeps the directory',
    seen: 'balsa 059256b; t4db/t4#124',
    edits: [{ file: healer, find: "this.#state !== 'watching' ||", replace: 'true ||' }],
  },
  {
    id: 'host-never-steps-down',
    title: 'a host that cannot restart its nodes tries for ever',
    seen: danger,
    edits: [{ file: healer, find: 'delayMs === urgentPauseMs.max', replace: 'false' }],
  },
  {
    id: 'waiters-poll',
    title: 'processes that wait for the next host keep trying its socket',
    seen: 'balsa 059256b',
    edits: [
      {
        file: 'sharing/peer/host-search.js',
        find: 'await sleepWhileBusy(folder, signal)',
        replace: 'false',
      },
    ],
  },
  {
    id: 'relay-keeps-request-ids',
    title: 'the relay passes on the ids of requests, so an answer goes to another process',
    seen: danger,
    edits: [
      {
        file: 'sharing/gateway/relay.js',
        find: '(this.#lastId % requestIdMax) + 1',
        replace: 'frame.correlationId',
      },
    ],
  },
  {
    id: 'takeover-frees-locks',
    title: 'a new gateway takes the processes that have not come back yet for dead',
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
