/** The faults that a seed aims at clients which have something to lose. */
import test from 'ava';
import { drawnFaults } from '../../../src/lab/test/faults/draw.js';
import { defaultFaultNames, type FaultName } from '../../../src/lab/test/faults/names.js';

/** For each of 200 seeds without stalls, the faults of 12 moments that only these stakes bring. */
function aimed(stakes: object, names: readonly FaultName[] = defaultFaultNames) {
  const faultsOf = (seed: number, own: object) => {
    const source = drawnFaults(seed, names, 3);
    return Array.from({ length: 12 }, (_, at) => source({ id: `${at}`, rank: at + 1, ...own }));
  };
  return Array.from({ length: 200 }, (_, turn) => {
    const seed = 3 * turn + 1;
    const blind = faultsOf(seed, {});
    return faultsOf(seed, stakes).flatMap((faults, at) => faults.slice(blind[at].length));
  }).filter((faults) => faults.length > 0);
}

test('most seeds take away once what a client holds', (t) => {
  const seeds = aimed({ holds: true });

  t.true(seeds.length > 100 && seeds.every((faults) => faults.length === 1));
  const names = new Set(seeds.map(([{ name }]) => name));
  t.deepEqual([...names].sort(), ['client-pause', 'cut-off', 'lease-end']);
});

test('some seeds stall a client that acts on a claim, before any other fault hits it', (t) => {
  const firsts = Array.from({ length: 200 }, (_, seed) => {
    const source = drawnFaults(seed, defaultFaultNames, 3);
    const moments = [1, 2, 3, 4, 5, 6].map((rank) => ({ id: `${rank}`, rank, acts: true }));
    const faults = moments.flatMap(source);
    return faults.some(({ isStall }) => isStall) ? faults.slice(0, 1) : [];
  }).flat();

  t.true(firsts.length > 40 && firsts.every(({ isStall }) => isStall));
  t.deepEqual(new Set(firsts.map(({ point }) => point)), new Set('12345'));
});

test('many seeds lose the reply to a write', (t) => {
  const seeds = aimed({ writes: true });

  t.true(seeds.length > 50 && seeds.flat().every(({ name }) => name === 'lost-reply'));
});

test('most seeds compact the history once while a reader is away', (t) => {
  const seeds = aimed({ reads: true });

  t.true(seeds.length > 100);
  for (const [away, compaction, ...others] of seeds) {
    t.deepEqual([compaction.name, others], ['compaction', []]);
    t.true(away.delayMs < compaction.delayMs && compaction.delayMs < away.lengthMs);
  }
});

test('no fault is aimed that the option faults does not name', (t) => {
  const stakes = { holds: true, reads: true, acts: true };

  t.deepEqual(aimed(stakes, ['compaction', 'lost-reply']), []);
  const names = aimed({ ...stakes, writes: true }, ['cut-off']).flatMap((faults) =>
    faults.map(({ name }) => name),
  );
  t.deepEqual([...new Set(names)], ['cut-off']);
});
