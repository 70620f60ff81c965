/** The sets of rules by which the `balsa` codec encodes a value. */
import { RaftError } from '../../base/errors.js';
import { rejectHiddenState, rejectToJson } from './hidden-state.js';
import type { ObjectKind } from './kind.js';

export interface EncodingRules {
  /** Throws a `TypeError` with the reason if an object that could be encoded must be rejected. */
  readonly check: (object: object, kind: ObjectKind) => void;
  /** Whether to keep what data format 8 has added: the `Buffer` class and the fields of errors. */
  readonly isFormat8: boolean;
}

/** The first data format, and version of the state machine's rules, that has `userRules`. */
export const userRulesFormat = 8;

/** For the application's values, which must come back as they were given or be rejected. */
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
 * Gives the bytes of data format 7. For balsa's own records, which every release must be able to
 * read, and for the results of log entries that an earlier release has applied.
 */
export const format7Rules: EncodingRules = { check: () => undefined, isFormat8: false };

/**
 * For a fingerprint, which is only hashed. The hash must match the ones that are already stored,
 * and it exposes nothing, but two different values must not get the same one.
 */
export const fingerprintRules: EncodingRules = { check: rejectHiddenState, isFormat8: false };

/** Returns the rules for a value that the nodes produce while they apply an entry of this format. */
export function rulesOfFormat(format: number): EncodingRules {
  return format >= userRulesFormat ? userRules : format7Rules;
}
