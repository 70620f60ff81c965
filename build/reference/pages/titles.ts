/** The headings of functions, types and members. */
import {
  type Declaration,
  isTag,
  type Member,
  plainText,
  type Signature,
  type Variant,
} from '../types/model.ts';
import { code } from './markdown.ts';

/** What has a heading: a declaration, or one of its members. */
export interface Item {
  readonly declaration: Declaration;
  readonly member?: Member;
}

/** What a program would call an object of a type, where that is not its name in lower case. */
const receivers: Readonly<Record<string, string>> = {
  BasicStore: 'store',
  Transaction: 'tx',
  BasicTransaction: 'tx',
  RaftError: 'error',
  MachineClient: 'machineClient',
  ActorContext: 'context',
  MachineContext: 'context',
  LinkWriter: 'link',
};

export function titleOf({ declaration, member }: Item): string {
  const { name, kind, signatures } = declaration;
  const isCall = kind === 'function' && signatures.length === 1;
  if (member === undefined) return code(isCall ? callOf(name, signatures[0]) : name);
  return code(`${receiverOf(declaration)}.${callOf(member.name, member.signature)}`);
}

export function receiverOf({ name }: Declaration): string {
  return receivers[name] ?? name.replace(/^./, (letter) => letter.toLowerCase());
}

/** Such as `'drop'`. */
export function tagOf({ fields }: Variant): string {
  return code(plainText(fields.find(isTag)?.type ?? []));
}

/** Such as `get(key, options?)`. */
export function callOf(name: string, signature: Signature | undefined): string {
  return signature ? `${name}(${signature.parameters.map(labelOf).join(', ')})` : name;
}

export function labelOf({ name, isOptional }: Member): string {
  return isOptional ? `${name}?` : name;
}
