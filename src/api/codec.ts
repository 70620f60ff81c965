/**
 * Validation of a store's `codec` option, which selects how values are serialized, and of the
 * values passed to writes. Also re-exports the codecs from `protocol/codecs.ts`.
 */
import { type Option, oneOf } from '../base/options/options.ts';
import { type CodecName, codecs } from '../protocol/codecs.ts';
import { undefinedValue } from '../protocol/encoding/value-errors.ts';
import type { Value } from './basic-store.ts';

export { type Codec, type CodecName, codecs } from '../protocol/codecs.ts';

/** The option that chooses the codec of a store. */
export const codecOption: Option<CodecName> = {
  ...oneOf(Object.keys(codecs) as CodecName[]),
  default: 'balsa',
};

/** Throws `RAFT_INVALID_OPTION` if the value is `undefined`, which no codec accepts. */
export function checkValue(value: Value): void {
  if (value === undefined) throw undefinedValue();
}
