/** What a feature has to know of its store. The adapters do without it, and so without the codecs. */
import type { StoreInfo } from '../../api/balsa-store.js';
import type { Store } from '../../api/store.js';
import { infoOf, type WriteLimits } from '../../api/write-limits.js';
import { orNothing } from '../../base/errors.js';
import { type CodecName, codecs } from '../../protocol/codecs.js';

/** `info`, with the codec itself. */
export interface StoreTraits extends Omit<WriteLimits, 'outstanding'> {
  readonly isEtcd: boolean;
  /** That of `info`. A wrapper that hides `info` stands for itself. */
  readonly client: object;
}

/** What works on every engine with default options. On etcd, `exactlyOnce` takes one operation. */
const assumed: Omit<StoreInfo, 'codec' | 'client'> = {
  engine: 'etcd',
  valueBytesMax: 2 ** 19,
  writeBytesMax: 2 ** 20,
  operationsMax: 127,
};

/** For code that has to stay within the limits. Without an answer, it gives what is `assumed`. */
export function traitsOf(store: Store): StoreTraits {
  const info = infoOf(store) ?? { ...assumed, codec: likelyCodecOf(store), client: store };
  const { valueBytesMax, writeBytesMax, operationsMax, client } = info;
  const isEtcd = info.engine === 'etcd';
  return { codec: codecs[info.codec], valueBytesMax, writeBytesMax, operationsMax, isEtcd, client };
}

/**
 * The default codec, unless the store shows that it has `json`, which would change bytes in silence.
 * (`bytes` refuses what it cannot store.) A value is encoded within `set`, and nothing is committed.
 */
function likelyCodecOf(store: Store): CodecName {
  const seen = { toJSON: false, field: false };
  const probe = Object.defineProperties(
    {},
    {
      toJSON: { value: () => Reflect.set(seen, 'toJSON', true) },
      field: { get: () => Reflect.set(seen, 'field', true), enumerable: true },
    },
  );
  orNothing(() => store.atomic().set('codec', probe));
  // A wrapper that logs values calls `toJSON`, too.
  return seen.toJSON && !seen.field ? 'json' : 'balsa';
}
