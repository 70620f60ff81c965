/** The headings of functions, types and members. */
import type { Declaration, Member, Signature } from '../types/model.js';
import { code } from './markdown.js';

/** What has a heading: a declaration, or one of its members. */
export interface Item {
  readonly declaration: Declaration;
  readonly member?: Member;
}

/** What a program would call an object of a type, where that is not its name in lower case. */
const receivers: Readonly<Record<string, string>> = {
  Transaction: 'tx',
  RaftError: 'error',
  MachineClient: 'machineClient',
  ActorContext: 'context',
  MachineContext: 'context',
  LinkWriter: 'link',
};

export function titleOf({ declaration, member }: Item): string {
  const { name, kind, signature } = declaration;
  if (member === undefined) return code(kind === 'function' ? callOf(name, signature) : name);
  const receiver = receivers[name] ?? name.replace(/^./, (letter) => letter.toLowerCase());
  return code(`${receiver}.${callOf(member.name, member.signature)}`);
}

/** Such as `get(key, options?)`. */
export function callOf(name: string, signature: Signature | undefined): string {
  return signature ? `${name}(${signature.parameters.map(labelOf).join(', ')})` : name;
}

export function labelOf({ name, isOptional }: Member): string {
  return isOptional ? `${name}?` : name;
}
