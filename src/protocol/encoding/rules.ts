/**
 * The rule sets of the `balsa` codec, the default way to serialize values. A rule set determines
 * which objects the codec rejects and which details it preserves. There are several, because bytes
 * that earlier releases compare, hash or read must not change.
 */
import { RaftError } from '../../base/errors.js';
import { rejectHiddenState, rejectToJson } from './hidden-state.js';
import type { ObjectKind } from './kind.js';

export interface EncodingRules {
  /** Throws a `TypeError` with the reason if an object that could be encoded must be rejected. */
  readonly check: (object: object, kind: ObjectKind) => void;
  /** Whether to keep what data format 8 has added: the `Buffer` class and the fields of errors. */
  readonly isFormat8: boolean;
}

/** The first data format (and state machine rules version) in which `userRules` apply. */
export const userRulesFormat = 8;

/**
 * The rules for the application's values, which must either round-trip unchanged or be rejected.
 */
export const userRules: EncodingRules = {
  check(object, kind) {
    // The `toJSON` and the private field of balsa's own errors hide no data.
    if (kind === 'error' && object instanceof RaftError) return;
    rejectToJson(object);
    rejectHiddenState(object, kind);
  },
  isFormat8: true,
};

/**
 * The rules that produce the bytes of data format 7. They apply to balsa's internal records, which
 * every release must be able to read, and to the results of log entries that an earlier release has
 * applied.
 */
export const format7Rules: EncodingRules = { check: () => undefined, isFormat8: false };

/**
 * The rules for the fingerprint of an idempotent write, which is only hashed. They keep format 7,
 * so that the hash matches those already stored. `toJSON` is allowed because a hash exposes no
 * data. Hidden state is rejected because two different values would get the same hash.
 */
export const fingerprintRules: EncodingRules = { check: rejectHiddenState, isFormat8: false };

/**
 * Returns the rules for a value that the nodes produce while they apply an entry of this format.
 */
export function rulesOfFormat(format: number): EncodingRules {
  return format >= userRulesFormat ? userRules : format7Rules;
}
