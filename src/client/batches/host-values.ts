/**
 * Stops the client from sending values that the host of a shared store does not support. The _host_
 * is the process that runs the nodes. During a rolling upgrade it may run an earlier release, whose
 * data format lacks some of the current value types.
 */
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { type CodecName, codecs } from '../../protocol/codecs.ts';
import { op } from '../../protocol/command.ts';
import { type EncodingRules, format8Rules, userRules } from '../../protocol/encoding/rules.ts';
import { valueByteLength } from '../../protocol/value.ts';

/**
 * Whether the host knows neither `existingRevision` nor the identity of a write. It must not get
 * them, because it would log them, and a later release would replay that log to a different state.
 */
export function isBeforeFormat9({ hostFormat }: { readonly hostFormat: () => number }): boolean {
  return hostFormat() <= format8Rules.format;
}

/**
 * Throws if the host cannot handle a command whose encoded value begins with a tag that data format
 * 7 lacks. The nodes of such a host would stop at a state machine command that they cannot decode.
 * A format 7 host would also compare the value wrongly in a `cas`.
 */
export function checkHostValue(
  code: number,
  encoded: Uint8Array,
  host: { readonly codec: CodecName; readonly format: number },
): void {
  if (host.format >= userRules.format) return;
  const isForMachine = code === op.command || code === op.query;
  const isStored = code === op.set || code === op.update || code === op.cas;
  const isUnsupported =
    host.format === format8Rules.format
      ? isForMachine && hasFormat9Type(encoded)
      : isForMachine || (isStored && host.codec === 'balsa');
  if (!isUnsupported) return;
  const types = host.format === format8Rules.format ? '' : 'a Buffer, an error with fields, ';
  const message =
    'The process that hosts the store runs an older balsa release, which does not support ' +
    `${types}a URL or a Temporal value in this call. Upgrade that process, or pass a string, a ` +
    'Uint8Array or a plain object instead.';
  throw new RaftError('RAFT_WRONG_MACHINE', message, { details: { outcome: 'rejected' } });
}

function hasFormat9Type(encoded: Uint8Array): boolean {
  let isFound = false;
  const rules: EncodingRules = {
    ...userRules,
    check(_, kind) {
      isFound ||= kind === 'url' || kind === 'temporal';
    },
  };
  tryOrUndefined(() => valueByteLength(codecs.balsa.decode(encoded), Infinity, rules));
  return isFound;
}
