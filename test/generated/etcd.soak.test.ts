/**
 * Tests a real etcd with generated programs: random calls whose results are checked against a
 * reference model. This also validates the models and the simulated etcd.
 */
import { openEtcdStore } from '../../src/etcd/store.ts';
import { etcdOfFile, quickEtcd, soakWithEtcd, urlOf } from '../etcd/members.ts';
import { seedsOf } from '../support/seeds.ts';
import { programs } from './programs.ts';
import { names, runProgram, storeSetupOf } from './rounds.ts';

const etcd = etcdOfFile(quickEtcd);
const seeds = seedsOf('generated on a real etcd', { quick: 1, full: 20 });

for (const [feature, program] of Object.entries(programs)) {
  soakWithEtcd(`random ${feature} calls on a real etcd match the reference model`, async (t) => {
    for (const seed of seeds) {
      t.log(`seed ${seed}`);
      const { codec, valueBytesMax } = storeSetupOf({ seed, program });
      const options = {
        ...{ codec, valueBytesMax },
        prefix: `${feature}-${seed}/`,
        requestTimeoutMs: 50_000,
        retry: seed % 3 === 0,
      };
      const open = async () => await openEtcdStore(urlOf(await etcd()), options);
      const [store, ...others] = await Promise.all([open(), ...names.map(open)]);
      const run = async (name, work) => await work(others[names.indexOf(name)]);
      const stage = { store, run, isEtcd: true, isRealTime: true };

      const history = await runProgram(stage, { seed, rounds: 40, program }).finally(() =>
        Promise.all([store, ...others].map((one) => one.close())),
      );

      t.true(history.rounds.length >= 40);
    }
  });
}
