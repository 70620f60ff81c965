/**
 * The part of `balsa bench processes` that times a host failover and the opening of a shared store,
 * compared with opening an unshared one.
 *
 * The _host_ is the process that runs the nodes of a shared store, and _joiners_ are the processes
 * that use the store through it. When the host is killed, a joiner becomes the new host, which the
 * output calls a "takeover".
 */
import { join } from 'node:path';
import { count } from '../../src/base/format/figures.ts';
import { spreadOf } from '../../src/base/format/spread.ts';
import { ScratchDirectory } from '../../src/lab/measure/scratch-directory.ts';
import { stopwatch } from '../../src/lab/measure/stopwatch.ts';
import { ParticipantGroup, type ParticipantProcess } from '../harness/participant-process.ts';
import { withReference } from '../harness/ratio-row.ts';
import { type ProcessRow, type Run, smallKeys, startWithStore } from './run.ts';

/**
 * Measures host failovers and opening times for a small and a large store, and then a failover with
 * many joiners.
 */
export async function measureHostFailovers(
  run: Run,
): Promise<Record<'takeovers' | 'openings', ProcessRow[]>> {
  const takeovers: ProcessRow[] = [];
  const openings: ProcessRow[] = [];
  for (const keys of new Set([smallKeys, run.keys])) {
    run.reportProgress(keys === smallKeys ? 0.5 : 0.7, `host failovers with ${count(keys)} keys`);
    const { takeover, opening } = await measureHostFailover({ ...run, keys });
    takeovers.push(takeover);
    openings.push(opening);
  }
  run.reportProgress(0.9, `host failovers with ${run.waiters} waiting processes`);
  return { takeovers: [...takeovers, await measureFailoverWithWaiters(run)], openings };
}

/**
 * Passes one data directory from process to process, killing the previous owner each time. Each
 * round times three ways to become the owner: opening without `shared`, opening with `shared`, and
 * a host failover. Every new owner adds a key and checks that no key is missing.
 */
async function measureHostFailover(run: Run): Promise<Record<'takeover' | 'opening', ProcessRow>> {
  using directory = new ScratchDirectory(run.dataDir);
  await using group = new ParticipantGroup(run.signal);
  const dataDir = directory.path;
  let owner = await startWithStore(group, { dataDir, shared: false, size: run.nodes });
  await owner.call('fill', run.keys);
  let { keys } = run;
  const times = { plain: [] as number[], shared: [] as number[], takeover: [] as number[] };
  for (let round = 0; round < run.rounds; round += 1) {
    for (const [way, found] of Object.entries(times)) {
      const key = `key${keys}`;
      const isTakeover = way === 'takeover';
      const next = await (isTakeover
        ? startWithStore(group, { dataDir, shared: true, size: run.nodes })
        : group.start());
      if (isTakeover) found.push(await next.call('takeOver', { pid: owner.pid, key }));
      await owner.kill();
      if (!isTakeover)
        found.push(
          await next.call('open', { dataDir, shared: way !== 'plain', size: run.nodes, key }),
        );
      keys += 1;
      await next.call('assertCount', keys);
      owner = next;
    }
  }
  const rowOf = (what: string, found: readonly number[]): ProcessRow => {
    const own = { what: `${what}, ${count(run.keys)} keys`, figure: spreadOf(found).median };
    return withReference(
      { ...own, unit: 'ms' },
      'an opening, not shared',
      spreadOf(times.plain).median,
    );
  };
  return {
    takeover: rowOf('a takeover', times.takeover),
    opening: rowOf('an opening, shared', times.shared),
  };
}

/**
 * Times a host failover with `run.waiters` joiners, until each of them has had a write
 * acknowledged. As the reference, each round first opens an unshared directory of the same size.
 */
async function measureFailoverWithWaiters(run: Run): Promise<ProcessRow> {
  using directory = new ScratchDirectory(run.dataDir);
  await using group = new ParticipantGroup(run.signal);
  const plain = { dataDir: join(directory.path, 'plain'), shared: false, size: run.nodes };
  const shared = { dataDir: join(directory.path, 'shared'), shared: true, size: run.nodes };
  let owner = await startWithStore(group, plain);
  let host = await startWithStore(group, shared);
  for (const one of [owner, host]) await one.call('fill', smallKeys);
  const waiters: ParticipantProcess[] = [];
  const openings: number[] = [];
  const takeovers: number[] = [];
  for (let round = 0; round < run.rounds; round += 1) {
    while (waiters.length < run.waiters) waiters.push(await startWithStore(group, shared));
    await owner.kill();
    owner = await group.start();
    openings.push(await owner.call('open', { ...plain, key: 'key0' }));
    const elapsed = stopwatch();
    await host.kill();
    const areHosts = await Promise.all(waiters.map((one) => one.call('write', 'key0')));
    takeovers.push(elapsed().ms);
    [host] = waiters.splice(areHosts.indexOf(true), 1) as [ParticipantProcess];
    await host.call('assertCount', smallKeys);
  }
  const what = `a takeover with ${run.waiters} waiting, ${count(smallKeys)} keys`;
  const own = { what, unit: 'ms', figure: spreadOf(takeovers).median } as const;
  return withReference(own, 'an opening, not shared', spreadOf(openings).median);
}
