/**
 * Compares the speed of several contestants, such as balsa and another library, by interleaving
 * their measurements. Each is measured in many short time slices, round-robin, so that a slow phase
 * of the machine affects all of them alike.
 */
import { spreadOf } from '../../src/base/format/spread.ts';
import type { ParticipantProcess } from './participant-process.ts';

export type Contestants = Readonly<Record<string, ParticipantProcess | undefined>>;
export type Speeds<All> = {
  [Name in keyof All]: undefined extends All[Name] ? number | undefined : number;
};

/**
 * Measures each contestant `slices` times and resolves to its median. The order is reversed after
 * every round. A contestant that is `undefined` is skipped.
 */
export async function interleavedMedians<All extends Readonly<Record<string, unknown>>>(
  contestants: All,
  slices: number,
  measureSlice: (one: NonNullable<All[keyof All]>) => Promise<number>,
): Promise<Speeds<All>> {
  const turns = Object.entries(contestants).flatMap(([name, one]) =>
    one === undefined
      ? []
      : { name, one: one as NonNullable<All[keyof All]>, speeds: [] as number[] },
  );
  for (let slice = 0; slice < slices; slice += 1) {
    for (const { one, speeds } of turns) speeds.push(await measureSlice(one));
    turns.reverse();
  }
  const found = turns.map(({ name, speeds }) => [name, spreadOf(speeds).median]);
  return Object.fromEntries(found);
}
