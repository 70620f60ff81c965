/** Tests `balsa status` against a real etcd. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { balsaHere } from '../cli/in-process.ts';
import { codesOf, patient, statusOf } from '../cli/running/running.ts';
import { directoryOf } from '../support/directory.ts';
import { ask, base64, etcdOfFile, quickEtcd, urlOf, withEtcd } from './members.ts';

const three = etcdOfFile();
const one = etcdOfFile(quickEtcd);

withEtcd('balsa status reports a dead member, even if the URL does not list it', async (t) => {
  const members = await three();
  const { port } = await members.leader();
  const [dead = '', other = ''] = members.addresses.filter((at) => !at.endsWith(`:${port}`));
  const leaderId = `127.0.0.1:${port}`;

  const healthy = await statusOf(['--store', `etcd://${other}`, ...patient]);
  await members.kill(Number(dead.split(':')[1]));

  t.like(healthy, { exitCode: 0, state: 'running' });
  t.deepEqual(healthy.nodes.map(({ role }) => role).sort(), ['follower', 'follower', 'leader']);
  for (const url of [urlOf(members), `etcd://${other}`]) {
    const status = await statusOf(['--store', url, ...patient]);
    t.is(status.exitCode, 1);
    t.deepEqual(codesOf(status), { [leaderId]: null, [other]: null, [dead]: 'RAFT_NODE_DOWN' });
  }
  t.like(await statusOf(['--store', `etcd://${dead}`]), { exitCode: 1, state: 'unreachable' });
  await members.kill(port);
  const alone = await statusOf(['--store', `etcd://${other}`, '--timeout-ms', '1500']);
  t.not(codesOf(alone)[other], null, 'it has no majority');
});

withEtcd(
  'balsa status reports an alarm as a problem, and fails with RAFT_ACCESS_DENIED without credentials',
  async (t) => {
    const members = await one();
    const words = ['--store', urlOf(members), ...patient];
    const { header } = await ask(members, 'kv/range', { key: base64('k') });
    const alarm = { memberID: header.member_id, alarm: 'NOSPACE' };

    await ask(members, 'maintenance/alarm', { ...alarm, action: 'ACTIVATE' });
    const full = await statusOf(words);
    await ask(members, 'maintenance/alarm', { ...alarm, action: 'DEACTIVATE' });
    await ask(members, 'auth/user/add', { name: 'root', password: 'secret' });
    await ask(members, 'auth/role/add', { name: 'root' });
    await ask(members, 'auth/user/grant', { user: 'root', role: 'root' });
    await ask(members, 'auth/enable', {});
    const refused = await balsaHere(['status', ...words]);
    const file = join(directoryOf(t), 'user.json');
    writeFileSync(file, JSON.stringify({ username: 'root', password: 'secret' }));

    t.like(full, { exitCode: 1, problems: [{ code: 'RAFT_OVERLOADED' }] });
    t.like(refused, { exitCode: 1, stdout: '' });
    t.regex(refused.stderr, /RAFT_ACCESS_DENIED/);
    t.like(await statusOf([...words, '--store-options', file]), { exitCode: 0 });
  },
);
