/** Participants take turns in short slices, so that a slow phase of the machine meets all of them. */
import { spreadOf } from '../../src/base/format/spread.js';
import type { ParticipantProcess } from './participant-process.js';

export type Contestants = Readonly<Record<string, ParticipantProcess | undefined>>;
export type Speeds<All> = {
  [Name in keyof All]: undefined extends All[Name] ? number | undefined : number;
};

/** Measures each contestant that is there in so many slices. They take turns in going first. */
export async function medians<All extends Readonly<Record<string, unknown>>>(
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
