/**
 * The values whose encoding is recorded in `bytes.br`. Early releases of balsa stored plain data
 * with msgpackr 2.1.3, and balsa's own encoder must write the same bytes. Later versions of that
 * library cannot serve as the reference, because they encode dates after 2106 differently.
 *
 * The values depend on no library, so that they stay the same. After changing them, install
 * msgpackr 2.1.3 and record them again:
 *
 *     const packr = new Packr({ useRecords: false, variableMapSize: true, useToJSON: false });
 *     const parts = recordedValues().map((value) => Buffer.from(packr.pack([value])));
 *     writeFileSync('bytes.br', brotliCompressSync(Buffer.concat(parts)));
 */
import { hash } from 'node:crypto';

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

/** Returns 32 bytes that look random, and depend only on `name`. */
const noiseOf = (name: string): Buffer => hash('sha256', name, 'buffer');

/** MessagePack changes the width of a number, a date or a length at powers of two. */
const nearPowersOfTwo = upTo(65).flatMap((power) =>
  [-1n, 0n, 1n].flatMap((step) => [2n ** BigInt(power) + step, -(2n ** BigInt(power)) + step]),
);

/** From 21,846 characters on, text with three bytes per character needs a 32-bit length. */
const lengths = [...upTo(301), 21_845, 21_846, 65_535, 65_536];

const oddKeys = ['constructor', 'toJSON', 'toString', '0', '7', '01', '-0', '4294967295', '', '雪'];

/** Omits NaN, whose bits vary between encoders, and -0, which msgpackr writes as 0. */
function numbers(): unknown[] {
  const integers = nearPowersOfTwo.map(Number);
  return [
    ...upTo(600).map((at) => at - 300),
    ...integers.flatMap((integer) => [integer, integer + 0.5]),
    ...[Infinity, -Infinity, Number.MAX_VALUE, Number.MIN_VALUE, 0.1, Math.fround(0.1)],
    ...upTo(500).map((at) => noiseOf(`number ${at}`).readDoubleBE()),
    ...nearPowersOfTwo.filter((big) => big >= -(2n ** 63n) && big < 2n ** 64n),
    ...upTo(100).map((at) => noiseOf(`bigint ${at}`).readBigInt64BE() >> BigInt(at % 64)),
  ].filter((number) => !Number.isNaN(number));
}

/** Includes invalid dates, and random ones of every magnitude. */
function dates(): Date[] {
  const random = upTo(500).map((at) => noiseOf(`date ${at}`).readBigInt64BE() >> BigInt(at % 54));
  const times = [...nearPowersOfTwo, ...random, 8.64e15, -8.64e15].map(Number);
  return times.flatMap((time) => [new Date(time), new Date(time * 1_000)]);
}

function texts(): string[] {
  const repeated = ['x', 'é', '雪', '🙂', '\0'].flatMap((char) =>
    lengths.flatMap((length) => [char.repeat(length), `\ufeff${char.repeat(length)}`]),
  );
  // The shift mixes characters of one, two, three and four bytes.
  const charOf = (name: string): string => {
    const noise = noiseOf(name);
    return String.fromCodePoint((noise.readUInt32BE() % 0x11_0000) >> (noise[4] % 16));
  };
  const mixed = upTo(300).map((at) =>
    upTo(at % 40).reduce((text, place) => text + charOf(`text ${at} ${place}`).toWellFormed(), ''),
  );
  return [...repeated, ...mixed];
}

function collections(): unknown[] {
  return lengths.flatMap((length) => {
    const list = new Array(length).fill(1);
    return [list, { ...list }, ...(length > 0 ? [new Uint8Array(list)] : [])];
  });
}

/** Returns a leaf, or an array or object with up to 18 parts: 16 need a longer header. */
function treeOf(name: string, depth: number, leaves: readonly unknown[]): unknown {
  const noise = noiseOf(name);
  // Copy the leaf, because a value that contains an object twice is not stored as MessagePack.
  const leaf = structuredClone(leaves[noise.readUInt16BE(1) % leaves.length]);
  if (depth === 0 || noise[0] % 2 === 0) return leaf;
  const parts = upTo(noise[3] % 19).map((at) => treeOf(`${name} ${at}`, depth - 1, leaves));
  if (noise[4] % 2 === 0) return parts;
  const keyAt = (at: number): string => oddKeys[noise[5 + at] % 20] ?? `key ${at}`;
  return Object.fromEntries(parts.map((part, at) => [keyAt(at), part]));
}

export function recordedValues(): unknown[] {
  const constants = [null, undefined, true, false];
  const scalars = [...numbers(), ...dates(), ...texts()];
  const small = scalars.filter((value, at) => at % 40 === 0 && String(value).length < 100);
  const leaves = [...constants, ...small, Uint8Array.of(0, 255)];
  const trees = upTo(300).map((at) => treeOf(`tree ${at}`, 3, leaves));
  return [...constants, ...scalars, ...collections(), ...trees];
}
