/** Provides the faults that the simulation injects into the processes that share a store. */
import type { Prng } from '../../../../src/base/prng.ts';
import type { Application, Stage } from './application.ts';
import { firstDisk, type Role } from './machine.ts';

export interface FaultStage extends Stage {
  readonly prng: Prng;
  spawn(role: Role): void;
}

/** A fault. Its victim is the host more often than another process. */
type SharingFault = (stage: FaultStage, victim: Application) => void;

const durationsMs: readonly number[] = [20, 200, 1_000, 3_000];

function later({ machine, prng }: FaultStage, action: () => void): void {
  machine.world.time.setTimer(prng.pick(durationsMs) * prng.next(), action);
}

export function thaw({ machine }: Stage, { process }: Application): void {
  if (!process.isFrozen) return;
  process.thaw();
  machine.hostIn(process)?.thaw();
}

function sicken({ machine, prng }: FaultStage, victim: Application): void {
  victim.isSick = true;
  if (victim.process.isFrozen) return;
  const running = machine.world.nodes.filter(({ isUp }) => isUp);
  machine.hostIn(victim.process)?.fail(prng.shuffle(running).slice(0, prng.int(1, 3)));
}

export const sharingFaults: Readonly<Record<string, SharingFault>> = {
  kill: (_, victim) => victim.kill(),
  'kill at a call': ({ machine, prng }, victim) => {
    // The victim's successor is killed in the middle of the host failover.
    let callsLeft = prng.int(1, 60);
    victim.kill();
    machine.beforeCall = (process) => {
      callsLeft -= 1;
      if (callsLeft === 0) machine.kill(process);
    };
  },
  close: (_, victim) => victim.close(),
  exit: ({ machine }, { process }) => {
    if (process.isFrozen) return;
    machine.hostIn(process)?.end();
    process.exit();
  },
  freeze: (stage, victim) => {
    victim.process.freeze();
    stage.machine.hostIn(victim.process)?.freeze();
    later(stage, () => thaw(stage, victim));
  },
  'burst of EMFILE': (stage, victim) => {
    sicken(stage, victim);
    later(stage, () => {
      victim.isSick = false;
    });
  },
  'lasting EMFILE': sicken,
  'gateway crash': ({ machine, prng }) => {
    if (machine.host?.isEnded === false) machine.host.crashGateway(prng.pick([10, 10, undefined]));
  },
  cleaner: ({ machine, prng, applications }) => {
    if (machine.places.length > 1 && prng.chance(0.5)) {
      machine.world.countCoverage('first disk lost');
      for (const one of applications) one.wasLost = true;
      return machine.remove(firstDisk);
    }
    const sockets = machine.kernel.sockets.filter((path) => path.includes('/.sockets/'));
    for (const path of sockets.filter(() => prng.chance(0.5))) {
      // The name of a process's liveness file is unknown until its store is open.
      for (const one of applications) one.wasLost ||= path.endsWith(one.store?.owner ?? '');
      machine.remove(path);
    }
  },
  misfit: (stage) => stage.spawn('misfit'),
  command: (stage) => stage.spawn(stage.prng.pick(['command', 'reader'] as const)),
  'restart of all': (stage) => {
    for (const one of stage.applications) if (one.role === 'program') one.close();
    later(stage, () => stage.spawn(stage.prng.pick(['misfit', 'command', 'program'] as const)));
  },
};
