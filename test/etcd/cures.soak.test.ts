/**
 * Tests that balsa avoids bugs that were publicly reported in other projects, on a real etcd whose
 * leader is killed. Each bug has a program that reproduces it and a "cure", which is the same logic
 * written correctly with balsa.
 */
import { openStore } from '../../src/open-store.ts';
import { bugs } from '../lab/test/public-bugs/bugs.ts';
import { until } from '../support/until.ts';
import { etcdOfFile, urlOf, withEtcd } from './members.ts';

const etcd = etcdOfFile();

withEtcd(
  'the fix for each publicly reported bug stays correct while the etcd leader is killed twice',
  async (t) => {
    const members = await etcd();
    const rounds = bugs.map(() => 0);
    let isOver = false;
    const running = bugs.map(async ({ report, program, cure }, at) => {
      for (; !isOver; rounds[at] += 1) {
        const open = () =>
          openStore(urlOf(members), {
            retry: true,
            requestTimeoutMs: 60_000,
            prefix: `${at}/${rounds[at]}/`,
          });
        await using store = await open();
        const run = async (_name, work) => {
          await using own = await open();
          return await work(own);
        };
        await program(cure, { run, store }).catch((cause) => {
          throw new Error(`${report}, round ${rounds[at]}: ${cause.message}`, { cause });
        });
      }
    });
    const failed = Promise.all(running).finally(() => {
      isOver = true;
    });
    const twoMore = (from = [...rounds]) =>
      Promise.race([
        failed,
        until(() => isOver || rounds.every((count, at) => count >= from[at] + 2)),
      ]);

    for (let kills = 0; kills < 2; kills += 1) {
      await twoMore();
      const { port } = await members.leader();
      await members.kill(port);
      await twoMore();
      await members.restart(port);
    }
    isOver = true;

    await t.notThrowsAsync(failed);
  },
);
