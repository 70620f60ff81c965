/**
 * A simulator workload that checks the behavior of a full store. It fills the store or its disk,
 * keeps making small writes as a server would before anybody notices, and then deletes the data.
 *
 * The store must fill up at its configured limit, a rejected write must not be applied, deletes
 * must work while it is full, and writes must succeed again afterwards.
 */

import { isRaftError } from '../../../base/errors.ts';
import type { Client } from '../../../client/client.ts';
import { isRejected, listOf, longTimeout, type Program } from './program.ts';

const range = { prefix: 'file/' } as const;
/** An upper estimate of the bytes that a key uses in addition to its value. */
const keyBytes = 64;
/** The number of small writes made to the full store after the faults have ended. */
const hitsCount = 40;
const rejectsWrites = 'a full store refuses additions';
const canBeEmptied = 'a full store can be emptied';

export async function filling(program: Program): Promise<void> {
  const { prng, plan } = program;
  const files = new Files(program);

  await Promise.all([
    program.repeat(plan.pauseMs, async (store) => {
      const length = prng.int(1, plan.count);
      const results = await Promise.all(Array.from({ length }, () => files.add(store)));
      if (!results.some(isFull) || prng.chance(0.5)) return;
      program.world.countCoverage('store full');
      const some = prng.chance(0.5) ? range : { prefix: `file/${prng.int(1, 9)}` };
      const deleted = await program.attempt('delete', store.delete(some));
      if (isFull(deleted))
        program.report(canBeEmptied, `A delete was rejected because the store is full: ${deleted}`);
    }),
    program.repeat(plan.pauseMs, (store) => program.attempt('hit', store.increment('hits'))),
  ]);

  await program.healed;
  const { store } = program.anyThread();
  await files.fill(store);
  for (let left = hitsCount; left > 0; left -= 1) {
    await program.attempt('hit', store.increment('hits'));
  }
  const { revision } = await program.mustSucceed(canBeEmptied, 'delete', () =>
    store.delete(range, longTimeout),
  );
  await program.mustSucceed(canBeEmptied, 'compact', () => store.compact(revision, longTimeout));
  // Disk space is freed only once the next snapshot is complete.
  const isOpen = async (): Promise<boolean> => !isRaftError(await files.add(store, longTimeout));
  if (!(await program.until(isOpen)))
    program.report(canBeEmptied, 'The store still rejects set() after it was emptied.');
}

class Files {
  readonly #program: Program;
  readonly #rejected = new Set<string>();
  #count = 0;

  constructor(program: Program) {
    this.#program = program;
  }

  /** Writes one new key. Resolves to the result of the write, or to its error. */
  async add(store: Client, options = {}): Promise<unknown> {
    const program = this.#program;
    this.#count += 1;
    const key = `file/${this.#count}`;
    const value = program.value();
    // Atomic writes check for free space in a different way, so exercise them too.
    const isAtomic = this.#count % 4 === 0;
    const write = isAtomic
      ? store.setMany([[key, value]], options)
      : store.set(key, value, options);
    const result = await program.attempt(`set ${key}`, write);
    if (isRaftError(result) && isRejected(result)) this.#rejected.add(key);
    return result;
  }

  /**
   * Adds keys until the store rejects one as full, and checks that the amount stored matches the
   * limit.
   */
  async fill(store: Client): Promise<void> {
    const program = this.#program;
    const { valueBytes, count } = program.plan;
    const { storeBytesMax, disk } = program.world.setup.options;
    for (
      let left = (storeBytesMax ?? disk?.freeBytes ?? 0) / valueBytes;
      left > -2 * count;
      left -= count
    ) {
      const burst = Array.from({ length: count }, () => this.add(store, longTimeout));
      const results = await Promise.all(burst);
      if (results.some(isFull)) break;
      const error = results.find((result) => isRaftError(result));
      if (isRaftError(error, 'RAFT_SESSION_EXPIRED')) left += count;
      else if (error !== undefined)
        program.report(
          rejectsWrites,
          `A write that was meant to fill the store failed with an unexpected error: ${error}`,
        );
    }
    const keys = await program.mustSucceed(canBeEmptied, 'keys', () =>
      listOf(store.keys(range, longTimeout)),
    );
    const ghost = keys.find((key) => this.#rejected.has(key));
    if (ghost !== undefined)
      program.report(rejectsWrites, `The write of ${ghost} was rejected, but the key exists.`);
    if (storeBytesMax === undefined) return;
    const isAbove = keys.length * valueBytes > storeBytesMax;
    if (!isAbove && (keys.length + 3) * (valueBytes + keyBytes) >= storeBytesMax) return;
    const text =
      `The full store holds ${keys.length} values of ${valueBytes} ` +
      `bytes, which does not match its limit of ${storeBytesMax} bytes.`;
    program.report('the limit of a store is the stated one', text);
  }
}

function isFull(result: unknown): boolean {
  return isRaftError(result, 'RAFT_OVERLOADED') && result.details['resource'] !== undefined;
}
