/**
 * Tests when a process may take over a locked data directory. It needs proof that the owner is
 * dead. The outcome is 'taken' with that proof, 'in use' if the owner is alive, and 'unproven' if
 * neither can be shown. An owner listens on a socket in the directory to show that it is alive, but
 * a cleanup job may delete that socket.
 */
import test from 'ava';
import { Prng } from '../../../src/base/prng.ts';
import { VirtualTime } from '../../../src/lab/sim/virtual-time.ts';
import { lockDirectory } from '../../../src/storage/owner/lock.ts';
import { SimulatedKernel } from '../../lab/sim/system/kernel.ts';
import type { ProcessOptions } from '../../lab/sim/system/process.ts';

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
  [
    'a killed, socketless owner with a reused pid',
    { pid: 7 },
    'killed, cleaned',
    { pid: 7 },
    'taken',
  ],
  ['an owner in a container without its socket', container, 'frozen, cleaned', {}, 'unproven'],
  ['a socketless container, after a reboot,', container, 'killed, cleaned', restarted, 'taken'],
  [
    'a container that runs on the original of this copy',
    container,
    'frozen, cleaned, copied',
    {},
    'taken',
  ],
  ['an owner on another machine of the same name', remote, 'frozen', {}, 'unproven'],
  ['an owner on the machine that serves the files', {}, 'frozen', remote, 'unproven'],
  ['a killed container on a network disk', { ...remote, ...container }, 'killed', remote, 'taken'],
  ['an owner whose socket backlog is full', {}, 'refusing', {}, 'in use'],
];

for (const [title, first, fate, second, expected] of cases) {
  test(`locking a directory held by ${title} gives '${expected}'`, async (t) => {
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

test("an owner gives up its lock if a process of an earlier release took the directory while the owner's socket was missing", async (t) => {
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
