/** A process with a limit on its address space. Only Linux tells balsa of it. */
import test from 'ava';
import { runProgram } from './program.js';

const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;

const writeUnder = (mebibytesMax: number, options: object): Promise<string> =>
  runProgram('one-write', [JSON.stringify(options)], { mebibytesMax });

for (const threads of [0, 3]) {
  onLinux(`a store on ${threads} threads starts and restarts a node under 4 GiB`, async (t) => {
    t.is(await writeUnder(4_096, { threads }), '1');
  });
}

onLinux(
  'a store that does not fit in the address space is rejected with an error code',
  async (t) => {
    const printed = await writeUnder(4_096, { storeBytesMax: 2 ** 30 });

    t.regex(printed, /^RAFT_OVERLOADED .*ulimit -v/);
  },
);

onLinux('removed nodes give their address space back', async (t) => {
  t.is(await runProgram('many-replacements', [], { mebibytesMax: 100_000 }), 'n13,n14,n15');
});
