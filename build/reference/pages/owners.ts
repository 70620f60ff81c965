/** Which types have a member of a store, where that is more or less than its heading says. */
import type { Declaration, Library } from '../types/model.ts';
import type { Links } from './links.ts';
import { type Item, receiverOf } from './titles.ts';

/** The types of stores, from the one with the fewest members. */
const storeTypes = [
  'BasicStore',
  'Store',
  'LockedStore',
  'Client',
  'EmbeddedStore',
  'SharedStore',
  'Cluster',
];

/** `store.` in a heading stands for all these types, and `cluster.` for one. */
export function ownerNote({ declaration, member }: Item, library: Library, links: Links): string {
  if (member === undefined || !storeTypes.includes(declaration.name)) return '';
  const exports = library.entries.get('balsa')?.exports;
  const types = storeTypes.map(
    (name) => library.declarations.get(exports?.get(name) ?? '') as Declaration,
  );
  const has = (type: Declaration): boolean => namesOf(type).includes(member.name);
  const [words, named] =
    receiverOf(declaration) === 'store'
      ? ['Not available on', types.filter((type) => !has(type))]
      : ['Also available on', types.filter((type) => has(type) && type.key !== declaration.key)];
  return named.length === 0
    ? ''
    : `${words} ${named.map((type) => links.type([type])).join(', ')}.`;
}

function namesOf({ members, inherited }: Declaration): string[] {
  return [...members.map(({ name }) => name), ...inherited.flatMap(({ names }) => names)];
}
