/** The seats of a hall, each for one guest. It does not matter what keeps the store. */
import type { Store } from 'balsa';

export const seats: readonly string[] = Array.from({ length: 10 }, (_, at) => `seat/${at + 1}`);

/** Gives a guest the first free seat; `undefined` if there is none. */
export async function reserve(store: Store, guest: string): Promise<string | undefined> {
  return await store.transaction(async (tx) => {
    const guests = await tx.getMany(seats);
    const free = seats.find((_, at) => guests[at] === undefined);
    if (free !== undefined) tx.set(free, guest);
    return free;
  });
}
