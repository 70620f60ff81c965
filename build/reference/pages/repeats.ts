/** Members that two types have word for word are described once. The later type only names them. */
import { type Declaration, type Library, type Member, plainText } from '../types/model.ts';
import { callOf } from './titles.ts';

/** Fewer are quicker to read again than to look up. */
const repeatsMin = 3;

/** `keys` are the types to compare, in the order of the pages. */
export function withoutRepeats(library: Library, keys: readonly string[]): Library {
  const declarations = new Map(library.declarations);
  const typeOf = (key: string): Declaration => declarations.get(key) as Declaration;
  for (const [at, key] of keys.entries()) {
    for (const from of keys.slice(0, at).map(typeOf)) {
      const type = typeOf(key);
      const known = new Set(from.members.map(wordingOf));
      const repeats = type.members.filter((member) => known.has(wordingOf(member)));
      if (repeats.length < repeatsMin) continue;
      declarations.set(key, {
        ...type,
        members: type.members.filter((member) => !repeats.includes(member)),
        inherited: [...type.inherited, { from, names: repeats.map(({ name }) => name) }],
      });
    }
  }
  return { ...library, declarations };
}

function wordingOf({ name, isOptional, signature, type, doc }: Member): string {
  return [callOf(name, signature), isOptional, plainText(type), doc].join('\n');
}
