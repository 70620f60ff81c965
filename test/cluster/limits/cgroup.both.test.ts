/**
 * Tests how the process's memory limit is read from Linux cgroup files, using fake directory trees.
 * The result corrects the limit that Node.js gets from libuv (`process.constrainedMemory()`), and
 * determines the default of `storeBytesMax`.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cgroupLimits } from '../../../src/base/memory/cgroup.ts';
import { corrected } from '../../../src/base/memory/process-limit.ts';
import { run } from '../../package/project.ts';
import { directoryOf, type Lifetime } from '../../support/directory.ts';
import { soak, test } from '../../support/soak.ts';

type Files = Readonly<Record<string, string | number>>;

const mebi = 2 ** 20;
const none = '9223372036854771712';
const top1 = '/sys/fs/cgroup/memory';
const top2 = '/sys/fs/cgroup';

function rootWith(t: Lifetime, files: Files): string {
  const root = directoryOf(t);
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true });
    writeFileSync(root + path, `${content}\n`);
  }
  return root;
}

function member(cgroups: string, ...mounts: string[]): Files {
  const others = [
    '21 1 0:5 / /proc rw - proc proc rw',
    '22 1 0:6 / /cpu rw - cgroup cgroup rw,cpu',
  ];
  return {
    '/proc/self/cgroup': cgroups,
    '/proc/self/mountinfo': [...others, ...mounts].join('\n'),
  };
}

const mount1 = (path = '/', folder = top1, controllers = 'memory') =>
  `40 36 0:36 ${path} ${folder} ro,nosuid master:15 - cgroup cgroup rw,${controllers}`;
const mount2 = (path = '/', folder = top2) =>
  `46 36 0:42 ${path} ${folder} rw shared:9 - cgroup2 cgroup2 rw,memory_recursiveprot`;

/** Builds a cgroup v1 folder. `total` is the effective limit of the cgroup and its ancestors. */
function cgroup1(folder: string, { hard = none, soft = none, total = hard }: Files = {}): Files {
  return {
    [`${folder}/memory.limit_in_bytes`]: hard,
    [`${folder}/memory.soft_limit_in_bytes`]: soft,
    [`${folder}/memory.stat`]: `rss 7\nhierarchical_memory_limit ${total}\nhierarchical_memsw_limit 9`,
  };
}

function cgroup2(folder: string, { max = 'max', high = 'max', low = 0 }: Files = {}): Files {
  return {
    [`${folder}/cgroup.controllers`]: 'cpu memory',
    [`${folder}/memory.max`]: max,
    [`${folder}/memory.high`]: high,
    [`${folder}/memory.low`]: low,
  };
}

/** The expected limit, the expected soft limit, and the files. */
const cases: Record<string, [number, number, ...Files[]]> = {
  'v1 without a limit': [Infinity, Infinity, member('4:memory:/', mount1()), cgroup1(top1)],
  'v1 with a reservation': [
    900,
    100,
    member('4:memory:/docker/a', mount1('/docker/a')),
    cgroup1(top1, { hard: 900, soft: 100 }),
  ],
  'v1 with the limit of a hidden task of ECS': [
    700,
    100,
    member('4:memory:/ecs/task/a', mount1('/ecs/task/a')),
    cgroup1(top1, { soft: 100, total: 700 }),
  ],
  'v1 below a parent without use_hierarchy': [
    900,
    Infinity,
    member('4:memory:/a/b', mount1()),
    cgroup1(`${top1}/a`, { hard: 100 }),
    cgroup1(`${top1}/a/b`, { hard: 900 }),
  ],
  'v1 without memory.stat': [
    700,
    Infinity,
    member('4:memory:/a/b', mount1()),
    { [`${top1}/a/memory.limit_in_bytes`]: 700, [`${top1}/a/b/memory.limit_in_bytes`]: none },
  ],
  'v1 with two controllers in one hierarchy': [
    700,
    Infinity,
    member('5:cpu:/b\n4:cpuset,memory:/a', mount1('/', '/cg', 'cpuset,memory')),
    cgroup1('/cg/a', { hard: 700 }),
  ],
  'v1 with a path that is not mounted': [
    700,
    Infinity,
    member('4:memory:/system.slice/a', mount1()),
    cgroup1(top1, { hard: 700 }),
    cgroup1(`${top1}/system.slice`, { hard: 100 }),
  ],
  'v1 with a mount of a name that only begins alike': [
    700,
    Infinity,
    member('4:memory:/ab', mount1('/a', '/other'), mount1('/ab')),
    cgroup1('/other', { hard: 100 }),
    cgroup1(top1, { hard: 700 }),
  ],
  'hybrid, with memory in v1': [
    700,
    Infinity,
    member('0::/b\n4:memory:/a', mount2('/', `${top2}/unified`), mount1()),
    cgroup1(`${top1}/a`, { hard: 700 }),
  ],
  'hybrid, with memory in v2': [
    700,
    Infinity,
    member('1:name=systemd:/memory\n0::/a', mount2()),
    cgroup2(`${top2}/a`, { max: 700 }),
  ],
  'v2 with only a reservation': [
    Infinity,
    Infinity,
    member('0::/', mount2()),
    cgroup2(top2, { low: 100 }),
  ],
  'v2 with a lower limit two levels up': [
    700,
    Infinity,
    member('0::/a/b/c', mount2()),
    cgroup2(`${top2}/a`, { max: 700 }),
    cgroup2(`${top2}/a/b`),
    cgroup2(`${top2}/a/b/c`, { max: 900 }),
    cgroup2(`${top2}/a/sibling`, { max: 100 }),
  ],
  'v2 with memory.high of a slice': [
    500,
    Infinity,
    member('0::/a/b', mount2()),
    cgroup2(`${top2}/a`, { high: 500 }),
    cgroup2(`${top2}/a/b`, { max: 700 }),
  ],
  'v2 in a namespace, in a cgroup without the memory controller': [
    700,
    Infinity,
    member('0::/init.scope', mount2()),
    cgroup2(top2, { max: 700 }),
    { [`${top2}/init.scope/cgroup.controllers`]: '' },
  ],
  'v2 with a path that is not mounted': [
    700,
    Infinity,
    member('0::/kubepods/a', mount2()),
    cgroup2(top2, { max: 700 }),
  ],
  'v2 outside its namespace': [
    Infinity,
    Infinity,
    member('0::/../a', mount2()),
    cgroup2(top2, { max: 100 }),
  ],
  'v2 with a second mount that shows the parent': [
    700,
    Infinity,
    member('0::/a/b', mount2('/a/b'), mount2('/', '/host')),
    cgroup2(top2),
    cgroup2('/host/a', { max: 700 }),
    cgroup2('/host/a/b'),
  ],
  'v2 with colons, spaces and backslashes': [
    700,
    Infinity,
    member('0::/a\\x2db/c.slice:cri:d', mount2('/a\\134x2db', '/my\\040cgroups')),
    cgroup2('/my cgroups/c.slice:cri:d', { max: 700 }),
  ],
  'a cgroup without a mount': [Infinity, Infinity, member('4:memory:/a')],
  'files without numbers': [
    Infinity,
    Infinity,
    member('0::/', mount2()),
    cgroup2(top2, { max: '', high: '-1' }),
  ],
  'no files': [Infinity, Infinity],
};

test('the limit is the lowest one on the cgroup or any ancestor, for each layout of cgroup v1 and v2', (t) => {
  for (const [name, [bytes, softBytes, ...files]] of Object.entries(cases)) {
    t.deepEqual(cgroupLimits(rootWith(t, Object.assign({}, ...files))), { bytes, softBytes }, name);
  }
});

test('the limit that libuv reports is used if it is lower, unless it is only the soft limit', (t) => {
  t.is(corrected(100, { bytes: 900, softBytes: 100 }), 900);
  t.is(corrected(100, { bytes: Infinity, softBytes: 100 }), Infinity);
  t.is(corrected(100, { bytes: 100, softBytes: 100 }), 100);
  t.is(corrected(900, { bytes: 700, softBytes: Infinity }), 700, 'a parent');
  t.is(corrected(Infinity, { bytes: 700, softBytes: Infinity }), 700, 'only a parent');
  t.is(corrected(500, { bytes: 700, softBytes: 600 }), 500, 'ulimit');
  t.is(corrected(500, { bytes: Infinity, softBytes: Infinity }), 500, 'unreadable files');
});

soak(
  "the default storeBytesMax follows changes to a parent cgroup's limit, unless constrainedMemory is mocked",
  async (t) => {
    const root = rootWith(t, {
      ...member('0::/a/b', mount2()),
      ...cgroup2(`${top2}/a`, { max: 512 * mebi }),
      ...cgroup2(`${top2}/a/b`),
    });
    const program = fileURLToPath(new URL('fixtures/cgroup-root.ts', import.meta.url));

    const { stdout } = await run(root, process.execPath, program, join(root, top2, 'a/memory.max'));

    t.deepEqual(JSON.parse(stdout), {
      first: 26,
      addNodes: 'RAFT_OVERLOADED',
      mocks: [1_792, 208],
      raised: 57,
    });
  },
);
