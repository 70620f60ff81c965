/**
 * Stops the client from sending what the host of a shared store does not support. The _host_ is the
 * process that runs the nodes. During a rolling upgrade it may run 0.8.0, whose data format 8 lacks
 * some of the current value types and command arguments.
 */
import { RaftError, tryOrUndefined } from '../../base/errors.ts';
import { codecs } from '../../protocol/codecs.ts';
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
 * Throws if a format 8 host cannot decode the value of a state machine's command or query. Its nodes
 * would stop at such a command. The value of a key is safe, because the nodes store only its bytes.
 */
export function checkForFormat8Host(code: number, encoded: Uint8Array): void {
  const isForMachine = code === op.command || code === op.query;
  if (!isForMachine || !hasFormat9Type(encoded)) return;
  const message =
    'The process that hosts the store runs an older balsa release, which does not support a URL ' +
    'or a Temporal value in this call. Upgrade that process, or pass a string instead.';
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
