/**
 * `npm run largest -- [CHECKOUT]`: searches the largest size of each call on a built checkout, by
 * default this one, and raises the figures in sizes.json. It never lowers one. It needs etcd.
 */
import { writeFileSync } from 'node:fs';
import { EtcdMembers } from '../../../benchmarks/harness/etcd/etcd-members.ts';
import { ScratchDirectory } from '../../../src/lab/measure/scratch-directory.ts';
import { calls } from './calls.ts';
import { columns, fits, ownCheckout, readSizes, sizesFile } from './sizes.ts';

/** The search stops at these sizes, because some calls have no limit. */
const ceiling = { count: 5_000, bytes: 2 ** 24 };

/** A margin for the revisions and ids in an etcd request, whose lengths vary. */
const etcdSlackBytes = 32;

/** The size that the last search has found is tried first: similar calls have similar limits. */
async function search(isFit: (size: number) => Promise<boolean>, { low, high, guess }) {
  const first = [low + 1, ...[1, 0, -4, 4, -255, 255, 1_024].map((by) => guess + by), high];
  while (low < high) {
    const size = first.shift() ?? Math.ceil((low + high) / 2);
    if (size <= low || size > high) continue;
    if (await isFit(size)) low = size;
    else high = size - 1;
  }
  return low;
}

const checkout = process.argv[2] ?? ownCheckout;
const sizes = readSizes();
using directory = new ScratchDirectory();
const { signal } = new AbortController();
const flags = ['--unsafe-no-fsync'];
await using etcd = await EtcdMembers.start({ size: 1, flags, signal, directory: directory.path });
for (const [column, { name: kind, isEtcd, options }] of columns.entries()) {
  const url = isEtcd ? `etcd://${etcd.addresses[0]}` : undefined;
  const last = { count: 0, bytes: 0 };
  for (const name of Object.keys(calls)) {
    const unit = name.includes('bytes') ? 'bytes' : 'count';
    const slack = url && unit === 'bytes' ? etcdSlackBytes : 0;
    sizes[name] ??= columns.map(() => 0);
    const low = sizes[name][column];
    const isFit = (size: number) => fits({ checkout, url, options }, name, size + slack);
    last[unit] = await search(isFit, { low, high: ceiling[unit], guess: last[unit] });
    if (last[unit] === low) continue;
    sizes[name][column] = last[unit];
    process.stdout.write(`${name} (${kind}): from ${low} to ${last[unit]}\n`);
    const lines = Object.entries(sizes).map(([key, all]) => `  "${key}": [${all.join(', ')}]`);
    writeFileSync(sizesFile, `{\n${lines.join(',\n')}\n}\n`);
  }
}
