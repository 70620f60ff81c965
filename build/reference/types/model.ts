/** The public declarations as plain data: what the compiler found, and what the pages show. */

/** The name of a type of this project. Two types may share a name, but never a key. */
export interface TypeName {
  readonly name: string;
  readonly key: string;
}

/** A type as it is written in the source, cut at the names that can become links. */
export type TypeText = readonly (string | TypeName)[];

export interface Documented {
  /** The docstring without its stars. Empty if there is none. */
  readonly doc: string;
  /** The file and the line of the declaration. */
  readonly source: string;
}

export interface Signature extends Documented {
  /** Such as `<T = Value>`, or empty. */
  readonly typeParameters: string;
  readonly parameters: readonly Member[];
  /** Empty for a constructor. */
  readonly result: TypeText;
}

/** A field, a method or a parameter. */
export interface Member extends Documented {
  readonly name: string;
  readonly isOptional: boolean;
  /** Empty for a method. */
  readonly type: TypeText;
  /** What holds for a parameter that is left out, as the source has it. */
  readonly standard?: string | undefined;
  /** Only a method has one. */
  readonly signature?: Signature;
  /** The fields of an object type that is written in place, if they have docstrings. */
  readonly fields: readonly Member[];
}

/** One alternative of a union. */
export interface Variant extends Documented {
  readonly type: TypeText;
  /** Empty unless it is an object type that is written in place. */
  readonly fields: readonly Member[];
}

/** Members that another type declares. */
export interface Inheritance {
  readonly from: TypeName;
  readonly names: readonly string[];
}

export interface Declaration extends TypeName, Documented {
  readonly kind: 'function' | 'constant' | 'class' | 'object' | 'union' | 'alias';
  readonly typeParameters: string;
  /** Of a constant or an alias. Empty if only the compiler could read it. */
  readonly type: TypeText;
  /** The overloads of a function, or the constructor of a class that programs can call. */
  readonly signatures: readonly Signature[];
  /** Of a class or an object type. Those of a union are what all its variants share. */
  readonly members: readonly Member[];
  readonly inherited: readonly Inheritance[];
  readonly variants: readonly Variant[];
  /** The statement that disposes of it. */
  readonly disposal?: 'using' | 'await using' | undefined;
}

/** One of the modules that programs import. */
export interface Entry {
  /** The comment at the top of its file. */
  readonly doc: string;
  /** The keys of its exports, by their names. */
  readonly exports: ReadonlyMap<string, string>;
  /** The names that it exports as values, and not only as types. */
  readonly values: ReadonlySet<string>;
}

export interface Library {
  /** By the name that programs import. */
  readonly entries: ReadonlyMap<string, Entry>;
  /** All exports and all types that they name, by key. */
  readonly declarations: ReadonlyMap<string, Declaration>;
}

/** The types that a member names. */
export function namesInMember({ type, signature, fields }: Member): TypeName[] {
  return [...namesInText(type), ...namesInSignature(signature), ...fields.flatMap(namesInMember)];
}

/** The types that a declaration names, apart from those in its members. */
export function namesInHead({ type, signatures, inherited, variants }: Declaration): TypeName[] {
  return [
    ...namesInText(type),
    ...signatures.flatMap(namesInSignature),
    ...inherited.map(({ from }) => from),
    ...variants.flatMap(({ type, fields }) =>
      fields.length > 0 ? fields.flatMap(namesInMember) : namesInText(type),
    ),
  ];
}

export function plainText(type: TypeText): string {
  return type.map((piece) => (typeof piece === 'string' ? piece : piece.name)).join('');
}

/** Whether a field always has the same word, as `kind: 'drop'` has. */
export function isTag({ type }: Member): boolean {
  return /^(?:'[^']*'|true|false)$/.test(plainText(type));
}

function namesInText(type: TypeText): TypeName[] {
  return type.filter((piece) => typeof piece !== 'string');
}

function namesInSignature(signature: Signature | undefined): TypeName[] {
  if (signature === undefined) return [];
  return [...signature.parameters.flatMap(namesInMember), ...namesInText(signature.result)];
}
