/** The codec as an option of a store. */
import { invalidValue, type Option, oneOf } from '../base/options/options.js';
import { type CodecName, codecs } from '../protocol/codecs.js';
import type { Value } from './store.js';

export { type Codec, type CodecName, codecs } from '../protocol/codecs.js';

/** The option that chooses the codec of a store. */
export const codecOption: Option<CodecName> = {
  ...oneOf(Object.keys(codecs) as CodecName[]),
  default: 'balsa',
};

/** The error for `undefined`, which no codec accepts. */
export function checkValue(value: Value): void {
  if (value === undefined) throw invalidValue('value', value, 'a value; `delete` removes a key');
}
