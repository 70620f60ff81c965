/** Long answers come in parts, so that no read holds up a node. */
import { codecs } from '../../../src/api/codec.js';
import { entriesOf } from '../../../src/client/batches/responses.js';
import { commandFlag } from '../../../src/protocol/command.js';
import { StateMachine } from '../../../src/state-machine/state-machine.js';
import { apply, ask, set } from '../../protocol/batches.js';
import { soak, test } from '../../support/soak.js';
import { readSpan } from '../spans.js';

const everything = { key: '', end: undefined };
const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const nameOf = (at: number): string => `key${String(at).padStart(6, '0')}`;

/** A store in which only every thousandth of 50,000 keys is left. */
function sparseStore(): StateMachine {
  const machine = new StateMachine();
  apply(machine, 1, { commands: range(15_000).map((at) => set(nameOf(at), at)) });
  const others = range(15_000).filter((at) => at % 300 !== 0);
  apply(machine, 2, { commands: others.map((at) => ({ kind: 'delete', key: nameOf(at) })) });
  return machine;
}

for (const isReverse of [false, true]) {
  test(`keys are found behind many that are gone, ${isReverse ? 'backwards' : 'forwards'}`, (t) => {
    const machine = sparseStore();
    const left = range(50).map((at) => nameOf(300 * at));

    const question = { ...everything, revision: 0, limit: 1_000_000, isReverse };
    const entries = readSpan(machine, question) as { key: string }[];

    t.deepEqual(
      entries.map(({ key }) => key),
      isReverse ? left.reverse() : left,
    );
  });
}

soak('keys are counted in parts of 20,000', (t) => {
  const machine = new StateMachine();
  apply(machine, 1, { commands: range(50_000).map((at) => set(nameOf(at), at)) });
  const flags = commandFlag.isCount;
  const counts: number[] = [];

  for (let key = ''; ; ) {
    const [page] = ask(machine, 1, {
      kind: 'page',
      key,
      end: undefined,
      args: [1e9, 50_001],
      flags,
    });
    const bytes = page?.result as Buffer;
    counts.push(bytes.readDoubleLE());
    if (page?.outcome === 'ok') break;
    key = `${entriesOf(bytes, codecs.balsa, 8)[0]?.key}\0`;
  }

  t.deepEqual(counts, [20_000, 20_000, 10_000]);
});

test('a page has 256 KiB and a value more at most', (t) => {
  const machine = new StateMachine();
  for (const at of range(10)) {
    apply(machine, at + 1, { commands: [set(nameOf(at), 'v'.repeat(100_000))] });
  }

  const [page] = ask(machine, 10, { ...everything, kind: 'page', args: [1e9, 0] });

  t.is(page?.outcome, 'done');
  // The last entry says only where the next page begins.
  t.is(entriesOf(page?.result as Buffer, codecs.balsa).length, 3 + 1);
});
