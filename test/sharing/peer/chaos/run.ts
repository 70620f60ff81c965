/**
 * Performs one chaos run: processes work on a shared store under faults, and their history is
 * checked.
 */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Prng } from '../../../../src/base/prng.ts';
import { sleep, systemClock } from '../../../../src/base/time/clock.ts';
import type { Client } from '../../../../src/client/client.ts';
import type { ClusterOptions } from '../../../../src/cluster/public-options.ts';
import { checkHistory } from '../../../../src/lab/check/history-check.ts';
import { fullLabelOf } from '../../../../src/lab/check/label.ts';
import type { Operation } from '../../../../src/lab/check/operation.ts';
import { keysEnd, type WorkloadName } from '../../../../src/lab/faults/workload.ts';
import { openStore } from '../../../../src/open-store.ts';
import { directoryOf } from '../../../support/directory.ts';
import { until } from '../../../support/until.ts';
import { type FaultName, faults } from './faults.ts';
import { historyOf, hostProblems, hostsOf, watchProblems } from './history.ts';
import { roundSize, withMachine } from './journal.ts';
import { type Freeze, type Life, type Member, Processes } from './processes.ts';

export interface Plan {
  readonly seed: number;
  /** How many work at once: 3 or more. */
  readonly processCount: number;
  readonly options: ClusterOptions;
  readonly hasMachine: boolean;
  readonly workloads: readonly WorkloadName[];
  /** They come in an order that the seed draws. */
  readonly faults: readonly FaultName[];
}

export interface Run {
  readonly history: readonly Operation[];
  readonly hostFreezes: readonly Freeze[];
}

/** Makes the assertions that hold for every plan. */
export async function runChaos(t: ExecutionContext, plan: Plan): Promise<Run> {
  const { seed, workloads, hasMachine } = plan;
  const folder = directoryOf(t);
  const limits = { requestTimeoutMs: 80_000, startTimeoutMs: 80_000 };
  const options = { ...plan.options, ...limits, dataDir: join(folder, 'store') };
  const processes = new Processes(folder, { seed, options, hasMachine, workloads });
  // Teardowns run in reverse, so the processes end before their folder goes.
  t.teardown(() => processes.killAll());

  await hurt(t, processes, plan);
  await using store = await openStore({ ...withMachine({ options, hasMachine }), shared: true });
  await checkHoldings(t, store, processes.living);
  await processes.working();
  await processes.killAll();

  const { lives } = processes;
  await checkCounters(t, store, lives, plan);
  t.deepEqual([...hostProblems(lives), ...watchProblems(lives)], []);
  const takeovers = plan.faults.filter((name) => faults[name].movesHost).length;
  t.true(hostsOf(lives).length > takeovers, 'each end of a host was followed by another host');
  const history = historyOf(lives);
  const { verdict, keys } = await checkHistory(history, { timeoutMs: 120_000 });
  const [stuck] = keys.flatMap((key) => key.stuck);
  const where = stuck && `${stuck.invocation.client}: ${fullLabelOf(stuck)}: ${keys[0]?.reason}`;
  t.is(verdict, 'linearizable', where);
  t.log(`${lives.length} processes, ${hostsOf(lives).length} hosts, ${history.length} calls`);
  return { history, hostFreezes: processes.hostFreezes };
}

async function hurt(t: ExecutionContext, processes: Processes, plan: Plan): Promise<void> {
  const prng = new Prng(plan.seed).fork('faults');
  const restart = async (): Promise<void> => {
    while (processes.living.length < plan.processCount) processes.start();
    await processes.working();
    await processes.ended();
  };
  await restart();
  for (const name of prng.shuffle(plan.faults)) {
    await sleep(systemClock, prng.int(0, 200));
    const host = processes.living.find(({ isHost }) => isHost) as Member;
    const others = processes.living.filter((member) => member !== host);
    const [guest, other] = prng.shuffle(others) as [Member, Member];
    try {
      await faults[name].run({ processes, prng, host, guest, other });
      await restart();
    } catch (error) {
      t.log(`${name}: the host was ${host.id}, and the guests ${guest.id} and ${other.id}`);
      throw error;
    }
  }
}

/** Checks that dead processes lose their leases and locks, and that live ones keep theirs. */
async function checkHoldings(
  t: ExecutionContext,
  store: Client,
  living: readonly Member[],
): Promise<void> {
  const ids = living.map(({ id }) => id);
  const byNumber = (a: number, b: number): number => a - b;
  let found = { leases: ids, locks: ids };
  await until(async () => {
    const leases: number[] = [];
    for await (const { value } of store.entries({ prefix: `${keysEnd}alive/` })) {
      leases.push(value as number);
    }
    const names = (await store.locks()).map(({ name }) => name);
    const locks = names.flatMap((name) => (name.startsWith('own ') ? Number(name.slice(4)) : []));
    found = { leases: leases.sort(byNumber), locks: locks.sort(byNumber) };
    return [...leases, ...locks].every((id) => ids.includes(id));
  });
  t.deepEqual(found, { leases: ids, locks: ids });
}

/** Each counter has all acknowledged increments, and at most the round that was under way. */
async function checkCounters(
  t: ExecutionContext,
  store: Client,
  lives: readonly Life[],
  { hasMachine }: Plan,
): Promise<void> {
  for (const { id, notes } of lives) {
    const key = `${keysEnd}count/${id}`;
    const { count = 0 } = notes.findLast((note) => note.kind === 'counted') ?? {};
    const totals = [(await store.get(key)) ?? 0];
    if (hasMachine) totals.push(await store.machine('tally').query(key));
    for (const total of totals as number[]) {
      t.true(total >= count && total <= count + roundSize, `${key} is ${total} after ${count}`);
    }
  }
}
