/**
 * Tests that `close` frees a cluster's memory, even if the application still references its clients
 * and watches.
 */
import test from 'ava';
import { runProgram } from './program.ts';

for (const threads of [0, 1, 3]) {
  test.serial(
    `with threads: ${threads}, a closed cluster retains less than 1 MiB of shared memory`,
    async (t) => {
      const printed = await runProgram('keeps-closed', [JSON.stringify({ threads })], {
        isBuilt: true,
      });

      const { bytes, nodes } = JSON.parse(printed);
      t.true(bytes < 2 ** 20, `${bytes} bytes`);
      t.is(nodes, 3);
    },
  );
}
