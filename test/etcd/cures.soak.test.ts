/** The cures of the public bugs run again and again on a real etcd, while its leader is killed. */
import { openStore } from '../../src/open-store.js';
import { bugs } from '../lab/test/public-bugs/bugs.js';
import { until } from '../support/until.js';
import { etcdOfFile, urlOf, withEtcd } from './members.js';

const etcd = etcdOfFile();

withEtcd('each cure holds while the leader of etcd is killed', async (t) => {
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
});
