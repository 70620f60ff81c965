/**
 * The faults that a chaos run applies to its processes. Each starts while all of them are working.
 */

import type { Prng } from '../../../../src/base/prng.ts';
import { sleep, systemClock } from '../../../../src/base/time/clock.ts';
import type { End, Member, Processes } from './processes.ts';

export interface Scene {
  readonly processes: Processes;
  readonly prng: Prng;
  readonly host: Member;
  /** `guest` and `other` are two of the client processes. */
  readonly guest: Member;
  readonly other: Member;
}

export interface Fault {
  /** Whether another process is the host after it. */
  readonly movesHost: boolean;
  readonly run: (scene: Scene) => Promise<void>;
}

const ends: readonly End[] = ['kill', 'close', 'exit'];

/** The workloads' calls time out after 700 ms, so this freeze outlasts them. */
const longMs = { min: 800, max: 1_200 };
/** Roughly the duration of a host failover. */
const shortMs = { min: 0, max: 400 };

function pause(prng: Prng, { min, max }: typeof longMs): Promise<unknown> {
  return sleep(systemClock, prng.int(min, max));
}

function endOfHost(how: End): Fault {
  return { movesHost: true, run: async ({ processes, host }) => processes.end(host, how) };
}

export const faults = {
  'kill the host': endOfHost('kill'),
  'close the host': endOfHost('close'),
  'exit the host': endOfHost('exit'),
  'end a guest': {
    movesHost: false,
    run: async ({ processes, prng, guest }) => processes.end(guest, prng.pick(ends)),
  },
  'freeze the host': {
    movesHost: false,
    async run({ processes, prng, host }) {
      processes.freeze(host);
      await pause(prng, longMs);
      processes.thaw(host);
    },
  },
  'freeze the host, end a guest, and kill the host': {
    movesHost: true,
    async run({ processes, prng, host, guest }) {
      processes.freeze(host);
      processes.end(guest, prng.pick(ends));
      await pause(prng, longMs);
      processes.end(host, 'kill');
    },
  },
  'freeze a guest during a takeover': {
    movesHost: true,
    async run({ processes, prng, host, guest }) {
      processes.freeze(guest);
      await pause(prng, shortMs);
      processes.end(host, prng.pick(ends));
      await processes.working();
      processes.thaw(guest);
    },
  },
  'freeze the successors while they take over': {
    movesHost: true,
    async run({ processes, prng, host, guest, other }) {
      processes.end(host, 'kill');
      await pause(prng, shortMs);
      for (const member of [guest, other]) processes.freeze(member);
      await pause(prng, shortMs);
      for (const member of [guest, other]) processes.thaw(member);
    },
  },
  'kill the successor while it takes over': {
    movesHost: true,
    async run({ processes, prng, host, guest }) {
      const rest = processes.living.filter((member) => member !== host && member !== guest);
      for (const member of rest) processes.freeze(member);
      processes.end(host, prng.pick(ends));
      await pause(prng, shortMs);
      processes.end(guest, 'kill');
      for (const member of rest) processes.thaw(member);
    },
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof faults;
