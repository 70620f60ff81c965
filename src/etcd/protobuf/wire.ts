/**
 * A minimal Protocol Buffers (proto3) encoder and decoder for the etcd messages described in
 * `messages.ts`. It supports only what they need: varints, length-delimited fields and nested
 * messages.
 *
 * A message is encoded backwards, from its last byte to its first. The length of a field is
 * therefore known by the time its length prefix is written, and nothing has to be measured in
 * advance or moved.
 */
import {
  type MessageName,
  messages,
  type Outgoing,
  type Received,
  type Scalars,
} from './messages.ts';

/** Encodes a message. */
export function encode<Name extends MessageName>(name: Name, message: Outgoing<Name>): Buffer {
  const output = new Output();
  write(output, name, message as Fields);
  return output.bytes();
}

/** Decodes a message. Throws a `RangeError` if the bytes are malformed. */
export function decode<Name extends MessageName>(name: Name, bytes: Buffer): Received<Name> {
  return read(new Input(bytes), name, bytes.length) as Received<Name>;
}

type Fields = Record<string, unknown>;

/** How one kind of scalar field is encoded and decoded. */
interface ScalarCodec<T> {
  /** Whether the field is length-delimited. Otherwise it is a varint. */
  readonly isLengthDelimited: boolean;
  /** The default value, which is omitted when encoding and assumed for an absent field. */
  readonly defaultValue: T;
  readonly write: (output: Output, value: T) => void;
  readonly read: (input: Input, end: number) => T;
}

const scalarCodecs: { readonly [Kind in keyof Scalars]: ScalarCodec<Scalars[Kind]> } = {
  bytes: {
    isLengthDelimited: true,
    defaultValue: new Uint8Array(0),
    write: (output, bytes) => output.copy(bytes),
    read: (input, end) => input.slice(end),
  },
  text: {
    isLengthDelimited: true,
    defaultValue: '',
    write: (output, text) => output.copy(Buffer.from(text)),
    read: (input, end) => input.slice(end).toString(),
  },
  number: {
    isLengthDelimited: false,
    defaultValue: 0,
    write: (output, value) => output.number(value),
    read: (input) => input.number(),
  },
  id: {
    isLengthDelimited: false,
    defaultValue: '0',
    write: (output, id) => output.bits(BigInt(`0x${id}`)),
    read: (input) => input.bits().toString(16),
  },
  flag: {
    isLengthDelimited: false,
    defaultValue: false,
    write: (output, value) => output.number(value ? 1 : 0),
    read: (input) => input.number() !== 0,
  },
};

/** One field of a message, resolved from the schema. */
interface FieldSpec {
  readonly name: string;
  readonly number: number;
  /** Undefined for a field that is a nested message. */
  readonly form: ScalarCodec<unknown> | undefined;
  readonly message: MessageName;
  readonly isMany: boolean;
}

const fieldSpecs = new Map<MessageName, readonly FieldSpec[]>();

/** Returns the fields of a message in schema order. The result is cached. */
function fieldSpecsOf(message: MessageName): readonly FieldSpec[] {
  const known = fieldSpecs.get(message);
  if (known) return known;
  const specs = Object.entries(messages[message]).map(([name, field]): FieldSpec => {
    const [number, kind, many] = field as readonly [number, string, 'many'?];
    const form = (scalarCodecs as Readonly<Record<string, ScalarCodec<unknown>>>)[kind];
    return { name, number, form, message: kind as MessageName, isMany: many === 'many' };
  });
  fieldSpecs.set(message, specs);
  return specs;
}

/** The protobuf wire types that this encoder uses. */
const varintType = 0;
const lengthDelimitedType = 2;

function write(output: Output, message: MessageName, fields: Fields): void {
  const specs = fieldSpecsOf(message);
  for (let at = specs.length - 1; at >= 0; at -= 1) {
    const field = specs[at] as FieldSpec;
    const value = fields[field.name];
    if (value === undefined) continue;
    const { form, number } = field;
    if (form === undefined) {
      const parts = field.isMany ? (value as readonly Fields[]) : [value as Fields];
      for (let part = parts.length - 1; part >= 0; part -= 1) {
        const end = output.length;
        write(output, field.message, parts[part] as Fields);
        output.number(output.length - end);
        output.number(number * 8 + lengthDelimitedType);
      }
      continue;
    }
    // Omit default and empty values. In a read, etcd treats an empty `rangeEnd` that is sent
    // explicitly as a range without an upper bound.
    if (
      value === form.defaultValue ||
      (form.isLengthDelimited && (value as Uint8Array).length === 0)
    )
      continue;
    const end = output.length;
    form.write(output, value);
    if (form.isLengthDelimited) output.number(output.length - end);
    output.number(number * 8 + (form.isLengthDelimited ? lengthDelimitedType : varintType));
  }
}

function read(input: Input, message: MessageName, end: number): Fields {
  const specs = fieldSpecsOf(message);
  const fields: Fields = {};
  for (const { name, form, isMany } of specs) fields[name] = isMany ? [] : form?.defaultValue;
  while (input.at < end) {
    const tag = input.number();
    const field = specs.find(({ number }) => number === tag >>> 3);
    const isLengthDelimited = (tag & 7) === lengthDelimitedType;
    if (field === undefined || isLengthDelimited !== (field.form?.isLengthDelimited ?? true)) {
      input.skip(tag & 7);
      continue;
    }
    const partEnd = isLengthDelimited ? input.end() : 0;
    const value = field.form
      ? field.form.read(input, partEnd)
      : read(input, field.message, partEnd);
    if (field.isMany) (fields[field.name] as unknown[]).push(value);
    else fields[field.name] = value;
  }
  if (input.at !== end) throw malformed('a protobuf field extends past the end of its message');
  return fields;
}

/** Creates the error for malformed bytes. `classifyFailure` adds etcd's address and the advice. */
function malformed(problem: string): RangeError {
  return new RangeError(`the response cannot be decoded, because ${problem}`);
}

const firstLength = 256;
/** The maximum length of a varint. */
const numberBytesMax = 10;

/** An output buffer that is filled from the end towards the start. */
class Output {
  #memory = Buffer.allocUnsafe(firstLength);
  #at = firstLength;

  get length(): number {
    return this.#memory.length - this.#at;
  }

  bytes(): Buffer {
    return this.#memory.subarray(this.#at);
  }

  copy(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#memory.set(bytes, this.#at);
  }

  number(value: number): void {
    if (value < 0) {
      this.bits(BigInt.asUintN(64, BigInt(value)));
      return;
    }
    let length = 1;
    for (let rest = value; rest > 127; rest = Math.floor(rest / 128)) length += 1;
    this.#reserve(length);
    let at = this.#at;
    let rest = value;
    for (; rest > 127; rest = Math.floor(rest / 128)) this.#memory[at++] = (rest % 128) | 128;
    this.#memory[at] = rest;
  }

  /** Writes a 64-bit varint, which may be too large for a `number`. */
  bits(value: bigint): void {
    const groups: number[] = [];
    let rest = value;
    for (; rest > 127n; rest >>= 7n) groups.push(Number(rest & 127n) | 128);
    groups.push(Number(rest));
    this.copy(Uint8Array.from(groups));
  }

  #reserve(byteLength: number): void {
    if (byteLength > this.#at) {
      const { length } = this;
      const memory = Buffer.allocUnsafe(2 * length + byteLength + firstLength);
      memory.set(this.bytes(), memory.length - length);
      this.#memory = memory;
      this.#at = memory.length - length;
    }
    this.#at -= byteLength;
  }
}

class Input {
  readonly #bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  number(): number {
    const start = this.at;
    let value = 0;
    for (let factor = 1; factor <= 2 ** 49; factor *= 128) {
      const byte = this.#next();
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    // The varint is too large for a `number`: it is negative, or an unreachably high revision.
    this.at = start;
    return Number(BigInt.asIntN(64, this.bits()));
  }

  bits(): bigint {
    let value = 0n;
    for (let count = 0; count < numberBytesMax; count += 1) {
      const byte = this.#next();
      value |= BigInt(byte & 127) << BigInt(7 * count);
      if (byte < 128) return BigInt.asUintN(64, value);
    }
    throw malformed('a protobuf varint is too long');
  }

  /** Reads a length prefix, and returns the offset at which that field ends. */
  end(): number {
    const length = this.number();
    if (!(length >= 0 && this.at + length <= this.#bytes.length)) {
      throw malformed('a protobuf field extends past the end of its message');
    }
    return this.at + length;
  }

  slice(end: number): Buffer {
    const part = this.#bytes.subarray(this.at, end);
    this.at = end;
    return part;
  }

  skip(wireType: number): void {
    if (wireType === varintType) this.bits();
    else if (wireType === lengthDelimitedType) this.at = this.end();
    // Fixed 64-bit and 32-bit fields, which etcd does not currently send.
    else if (wireType === 1 || wireType === 5) this.at += wireType === 1 ? 8 : 4;
    else throw malformed(`a protobuf field has the unsupported wire type ${wireType}`);
  }

  #next(): number {
    const byte = this.#bytes[this.at];
    if (byte === undefined) throw malformed('the protobuf message is truncated');
    this.at += 1;
    return byte;
  }
}
