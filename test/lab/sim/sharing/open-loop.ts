/**
 * Runs an open-loop client in a process that shares a store, on the simulated machine, while the
 * host process suffers an outage that lasts longer than the timeout of a call.
 */
import { Prng } from '../../../../src/base/prng.ts';
import { sleep } from '../../../../src/base/time/clock.ts';
import { World } from '../../../../src/lab/sim/world.ts';
import { usualOptions } from '../../../client/simulated.ts';
import { OpenLoop, type WorkloadName, workloads } from '../../../support/open-loop.ts';
import { hostActors } from './host.ts';
import { type Member, SharingMachine } from './machine.ts';

const requestTimeoutMs = 400;
const runMsMax = 60_000;

/** Each outage starts when it is called, and ends when its result is called. */
const outages: Record<string, (machine: SharingMachine, host: Member, own: Member) => () => void> =
  {
    'host frozen': ({ host }, { process }) => {
      process.freeze();
      host.freeze();
      return () => {
        process.thaw();
        host.thaw();
      };
    },
    'host killed while no other process can open the files': (machine, host, own) => {
      own.isSick = true;
      machine.kill(host.process);
      return () => {
        own.isSick = false;
      };
    },
    'majority paused': ({ world }) => {
      const majority = world.nodes.slice(1);
      for (const node of majority) node.pause();
      return () => {
        for (const node of majority) node.resume();
      };
    },
    'nodes split': ({ world }) => {
      const link = world.wiring.network.link({ lossRate: 1 });
      return () => link[Symbol.dispose]();
    },
  };

export interface SharedRun {
  readonly description: string;
  /** How long after the outage the last call started that failed. */
  readonly failedAfterMs: number;
  readonly violation: unknown;
}

export async function runSharedOpenLoop(seed: number, workload: WorkloadName): Promise<SharedRun> {
  const prng = new Prng(seed).fork(workload);
  const [outage, gapMs] = [prng.pick(Object.keys(outages)), prng.pick([6, 12, 20, 40, 150])];
  const options = { ...usualOptions, requestTimeoutMs };
  const nodes = ['n1', 'n2', 'n3'];
  const world = new World({ seed, nodes, options, clients: 0, clientsMax: hostActors.length });
  const machine = new SharingMachine(world);
  const spawn = (): Member => ({ process: machine.kernel.spawn(), role: 'program', isSick: false });
  const [host, own] = [spawn(), spawn()];
  const { clock } = own.process;
  async function play(): Promise<number> {
    await machine.open(host);
    const { store } = await machine.open(own);
    const loop = new OpenLoop(workloads[workload](store, 'calls/'), () => gapMs, clock);
    await sleep(clock, 300);
    const heal = outages[outage](machine, host, own);
    // Locks have a timeout of their own, which is 5 seconds.
    await sleep(clock, (workload.includes('locks') ? 5_000 : requestTimeoutMs) + 600);
    heal();
    const healedMs = clock.nowMs();
    await sleep(clock, 5_000);
    await loop.stop();
    return loop.lastTroubleMs() - healedMs;
  }
  try {
    const failedAfterMs = await runToEnd(world, play());
    const description = `seed ${seed}: ${outage}, one call per ${gapMs} ms`;
    return { description, failedAfterMs, violation: world.violation };
  } finally {
    world.discard();
  }
}

/** Advances virtual time until the promise settles, for at most `runMsMax`. */
async function runToEnd(world: World, promise: Promise<number>): Promise<number> {
  let isSettled = false;
  const settled = promise.finally(() => {
    isSettled = true;
  });
  settled.catch(() => {});
  // Without a pending timer, the world would stop before the first promises have run.
  world.time.setTimer(runMsMax, () => {});
  world.requestFlush();
  await world.flushPromises();
  await world.runWhile(() => {
    // Every event of the kernel may settle promises.
    world.requestFlush();
    return !isSettled && world.time.nowMs() < runMsMax;
  });
  return isSettled ? await settled : Number.POSITIVE_INFINITY;
}
