/** `close` frees the memory of a cluster, whatever the program still holds of it. */
import test from 'ava';
import { runProgram } from './program.js';

for (const threads of [0, 1, 3]) {
  test.serial(`a closed cluster on ${threads} threads keeps less than 1 MiB`, async (t) => {
    const printed = await runProgram('keeps-closed', [JSON.stringify({ threads })]);

    const { bytes, nodes } = JSON.parse(printed);
    t.true(bytes < 2 ** 20, `${bytes} bytes`);
    t.is(nodes, 3);
  });
}
