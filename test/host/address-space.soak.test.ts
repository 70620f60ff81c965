/**
 * Tests a process whose address space is limited with `ulimit -v`. balsa can detect that limit only
 * on Linux.
 */
import test from 'ava';
import { runProgram } from './program.ts';

const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;

const writeUnder = (mebibytesMax: number, options: object): Promise<string> =>
  runProgram('one-write', [JSON.stringify(options)], { mebibytesMax, isBuilt: true });

for (const threads of [0, 3]) {
  onLinux(
    `with threads: ${threads}, a store starts and survives a node crash in 4 GiB of address space`,
    async (t) => {
      t.is(await writeUnder(4_096, { threads }), '1');
    },
  );
}

onLinux('a store that does not fit in the address space fails with RAFT_OVERLOADED', async (t) => {
  const printed = await writeUnder(4_096, { storeBytesMax: 2 ** 30 });

  t.regex(printed, /^RAFT_OVERLOADED .*ulimit -v/);
});

onLinux('removed nodes release their address space', async (t) => {
  t.is(
    await runProgram('many-replacements', [], { mebibytesMax: 100_000, isBuilt: true }),
    'n13,n14,n15',
  );
});
