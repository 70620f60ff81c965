/** Which types have a member. The headings say `store.` for several of them. */
import type { Declaration, Library } from '../types/model.js';
import type { Links } from './links.js';
import type { Item } from './titles.js';

/** The types of stores, from the one with the fewest members. */
const storeTypes = ['Store', 'BalsaStore', 'LockedStore', 'Client', 'SharedStore', 'Cluster'];

/** A line for a member of a store. Members of other types stand below their type, and get none. */
export function ownerLines(
  { declaration, member }: Item,
  library: Library,
  links: Links,
): string[] {
  if (member === undefined || !storeTypes.includes(declaration.name)) return [];
  const exports = library.entries.get('balsa')?.exports;
  const owners = storeTypes
    .map((name) => library.declarations.get(exports?.get(name) ?? '') as Declaration)
    .filter((type) => namesOf(type).includes(member.name));
  return [`Member of ${owners.map((type) => links.type([type])).join(', ')}`];
}

function namesOf({ members, inherited }: Declaration): string[] {
  return [...members.map(({ name }) => name), ...inherited.flatMap(({ names }) => names)];
}
