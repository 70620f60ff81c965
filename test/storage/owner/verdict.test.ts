/** What counts as proof that the owner of a directory has ended. */
import test from 'ava';
import { Prng } from '../../../src/base/prng.js';
import { VirtualTime } from '../../../src/lab/sim/virtual-time.js';
import { lockDirectory } from '../../../src/storage/owner/lock.js';
import { SimulatedKernel } from '../../lab/sim/system/kernel.js';
import type { ProcessOptions } from '../../lab/sim/system/process.js';

type Who = Partial<ProcessOptions>;
type Outcome = 'taken' | 'in use' | 'unproven';

const container = { container: '2' };
const restarted = { boot: '00000002' };
const remote = { boot: '00000009', isRemote: true };

const cases: readonly [string, Who, string, Who, Outcome][] = [
  ['a frozen owner in another container', container, 'frozen', {}, 'in use'],
  ['a killed owner in another container', container, 'killed', {}, 'taken'],
  ['a frozen owner without its socket', {}, 'frozen, cleaned', {}, 'in use'],
  ['a killed owner without its socket', {}, 'killed, cleaned', {}, 'taken'],
  ['the same, if another has its number', { pid: 7 }, 'killed, cleaned', { pid: 7 }, 'taken'],
  ['an owner in a container without its socket', container, 'frozen, cleaned', {}, 'unproven'],
  ['the same, after a restart', container, 'killed, cleaned', restarted, 'taken'],
  ['the same, in a copy of the directory', container, 'frozen, cleaned, copied', {}, 'taken'],
  ['an owner on another machine of the same name', remote, 'frozen', {}, 'unproven'],
  ['an owner on the machine that serves the files', {}, 'frozen', remote, 'unproven'],
  ['a killed container on a network disk', { ...remote, ...container }, 'killed', remote, 'taken'],
  ['an owner whose full backlog refuses', {}, 'refusing', {}, 'in use'],
];

for (const [title, first, fate, second, expected] of cases) {
  test(`${title}: the directory is ${expected}`, async (t) => {
    const kernel = new SimulatedKernel({ time: new VirtualTime(), prng: new Prng(1) });
    const owner = kernel.spawn(first);
    owner.files.makeDirectory('/data');
    await Promise.all([lockDirectory('/data', owner), kernel.runUntil(100)]);
    if (fate.includes('frozen')) owner.freeze();
    else owner.kill();
    if (fate.includes('cleaned')) for (const path of kernel.sockets) kernel.unlink(path);
    if (fate.includes('copied')) {
      const paths = kernel.pathsIn('/data');
      kernel.put('/data', { kind: 'folder' });
      for (const path of paths) kernel.put(path, { kind: 'file' });
    }
    const next = kernel.spawn(second);
    if (fate === 'refusing') next.lockFile = () => undefined;

    const outcome = lockDirectory('/data', next).then(
      () => 'taken',
      ({ details }) => (details.isUnproven ? 'unproven' : 'in use'),
    );
    await kernel.runUntil(200);

    t.is(await outcome, expected);
  });
}

test('an owner gives way to an earlier release that came while its socket was gone', async (t) => {
  const kernel = new SimulatedKernel({ time: new VirtualTime(), prng: new Prng(1) });
  const owner = kernel.spawn();
  owner.files.makeDirectory('/data');
  const [lock] = await Promise.all([lockDirectory('/data', owner), kernel.runUntil(100)]);
  let losses = 0;
  lock.onLost(() => losses++);

  for (const path of kernel.sockets) kernel.unlink(path);
  void kernel.spawn().listen('/data/holder~0123456789abcdef~2~2~1~00000001~machine', () => {});
  await kernel.runUntil(200);

  t.false(kernel.files.has(lock.file));
  t.is(losses, 1);
});
