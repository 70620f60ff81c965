/**
 * Implements `balsa set`, which writes one key to a store, optionally with a TTL or a condition,
 * and prints the new revision. The value comes from an argument or from standard input, and
 * `value-input.ts` encodes it with the store's codec.
 */

import { addAbortSignal } from 'node:stream';
import type { CodecName } from '../../../api/codec.ts';
import { anyKey, asRecordKey, keyBytes } from '../../../api/key-range.ts';
import { sizeLimitsOf } from '../../../api/write-limits.ts';
import { describe, flag, integer, optional, optionError } from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { overwrite } from '../../../lab/live/store/overwrite.ts';
import { codecOfBytes } from '../../../lab/values/value-json.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { allRanges } from './all-keys.ts';
import { allowInternalFlag, checkKey } from './internal-guard.ts';
import { formatKey, parseKey, quotedFlag } from './key-argument.ts';
import { codecFlag, type OpenedTarget, openTarget, targetFlags, upgradeFlag } from './target.ts';
import { encodeInput, type ValueInput } from './value-input.ts';
import { warnIfOutcomeUnknown } from './write-outcome.ts';

/**
 * The size limit for standard input. It is several times the maximum value size, because JSON is
 * longer than the stored form.
 */
const inputBytesMax = 2 ** 26;

const options = {
  ...targetFlags,
  codec: codecFlag,
  quoted: quotedFlag,
  upgrade: upgradeFlag,
  json: setting('parse the value as JSON', flag(false)),
  text: setting('store the value as a string, exactly as given', flag(false)),
  bytes: setting('store the value as binary data, exactly as given', flag(false)),
  ttlMs: setting('delete the key after this many milliseconds', optional(integer({ min: 1 }))),
  persist: setting("remove the key's TTL or lease, instead of keeping it", flag(false)),
  allowInternal: allowInternalFlag,
  ifAbsent: setting('set the key only if it does not exist', flag(false)),
  ifRevision: setting(
    'compare-and-swap: set the key only if it has this revision',
    optional(integer({ min: 0 })),
  ),
};

type Flags = ValuesOf<typeof options>;

export const setCommand: CommandMaker = define({
  name: 'set',
  summary: 'set a key to a value',
  description:
    'Sets a key and prints the new revision. By default, the value is parsed as JSON if it is ' +
    'valid JSON, and otherwise stored as a string. Malformed JSON and ambiguous numbers such ' +
    'as 1.10 are rejected. An existing key keeps its TTL or lease, unless you pass --ttl-ms or ' +
    '--persist. Exits with 4 if --if-absent or --if-revision is not satisfied.',
  words: {
    '<key>': 'the key; put -- before a key or value that starts with a dash',
    '[value]':
      'the value; if omitted or -, it is read from standard input, minus the final newline',
  },
  options,
  examples: `
Examples:
  balsa set user/7 '{"name":"Ann"}' --data-dir data
  balsa set version 1.10 --text --ttl-ms 60000 --data-dir data
  balsa set logo --bytes --data-dir data < logo.png

A JSON value can contain the type tags that "balsa get" prints (see "balsa help get").
If the store uses the bytes codec, the value is stored as given, without being parsed.
To store the output of "balsa get" there, add --json.

Standard input can be up to 64 MiB long. Empty input is rejected unless you pass --text
or --bytes.

etcd does not record the codec of its values. If a nearby key in etcd has a value that
was not written with the balsa codec, you must pass --codec.`,
  run,
});

async function run(
  flags: Flags,
  { stdout, stderr, signal }: Terminal,
  keyWord: string,
  valueWord: string | undefined,
): Promise<number> {
  const key = parseKey('the key', keyWord, flags);
  if (!flags.allowInternal) checkKey(key);
  if (flags.persist && flags.ttlMs !== undefined)
    throw optionError('--persist', 'Pass either --ttl-ms or --persist, not both.');
  // Read the input before opening the store, because the command that feeds the pipe may need the
  // same directory.
  const input = await inputOf(valueWord, flags, signal);
  const valueFor = async (opened: OpenedTarget): Promise<Uint8Array> => {
    const { valueBytesMax } = sizeLimitsOf(opened.store);
    return encodeInput(input, await codecOf(opened, key, signal), valueBytesMax);
  };
  // An upgrade is irreversible, so validate the value and the codec with read-only access first.
  if (flags.upgrade) {
    await using copy = await openTarget(flags, 'read', signal);
    await valueFor(copy);
  }
  await using target = await openTarget(flags, 'write', signal);
  const value = await valueFor(target);
  const { ttlMs, ifRevision, ifAbsent } = flags;
  const keepTtl = ttlMs === undefined && !flags.persist && !ifAbsent && ifRevision !== 0;
  const conditions = { ...(ttlMs && { ttlMs }), ...(ifRevision !== undefined && { ifRevision }) };
  const own = flags.allowInternal ? asRecordKey(keyBytes(key, anyKey)) : key;
  const writing =
    keepTtl && ifRevision === undefined
      ? overwrite(target.store, [own, value], { signal })
      : target.store.set(own, value, { ...conditions, keepTtl, ifAbsent, signal });
  const { succeeded, revision, entry } = await warnIfOutcomeUnknown(writing, { stderr, signal });
  if (succeeded) {
    stdout.write(`${revision}\n`);
    if (keepTtl) await reportDeadline(target, key, { stderr, signal });
    return exitCode.ok;
  }
  const found = entry === undefined ? 'does not exist' : `exists with revision ${entry.revision}`;
  const condition = ifAbsent ? '--if-absent' : '--if-revision';
  stderr.write(`balsa: Key ${formatKey(key)} ${found}, so ${condition} prevented the write.\n`);
  return exitCode.unmet;
}

/** Tells the user if the key that was just set will expire. */
async function reportDeadline(
  { store }: OpenedTarget,
  key: string,
  { stderr, signal }: Pick<Terminal, 'stderr' | 'signal'>,
): Promise<void> {
  // The write has succeeded, so a failure of this read must not make the command fail.
  const leftMs = await store.ttl(key, { signal }).catch(() => undefined);
  if (leftMs === undefined || leftMs === Infinity) return;
  stderr.write(
    `balsa: Key ${formatKey(key)} keeps its TTL or lease, which has ${Math.ceil(leftMs / 1_000)} s ` +
      'left. To make the key permanent, add --persist.\n',
  );
}

async function inputOf(
  word: string | undefined,
  flags: Flags,
  signal: AbortSignal,
): Promise<ValueInput> {
  const [form, other] = (['json', 'text', 'bytes'] as const).filter((name) => flags[name]);
  if (other !== undefined)
    throw optionError(`--${other}`, `Pass either --${form} or --${other}, not both.`);
  if (word !== undefined && word !== '-') {
    // Node.js replaces invalid UTF-8 in an argument with U+FFFD, so the original bytes are lost.
    if (word.includes('\ufffd')) {
      const message =
        `The value ${describe(word)} is not valid UTF-8. Pass it on standard input instead, ` +
        'with --bytes if it is binary data.';
      throw optionError('the value', message);
    }
    return { bytes: Buffer.from(word), isPiped: false, form };
  }
  if (word === undefined && process.stdin.isTTY) {
    throw optionError(
      'the value',
      'The value is missing. Pass it after the key, or pass - to type it on standard input.',
    );
  }
  const bytes = await readStandardInput(signal);
  // Empty input probably means that the previous command in the pipeline failed.
  if (bytes.length === 0 && form !== 'text' && form !== 'bytes') {
    throw optionError(
      'standard input',
      'Standard input is empty. To store an empty value, add --text or --bytes.',
    );
  }
  return { bytes, isPiped: true, form };
}

async function readStandardInput(signal: AbortSignal): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let byteLength = 0;
  for await (const chunk of addAbortSignal(signal, process.stdin) as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    byteLength += chunk.length;
    if (byteLength > inputBytesMax) {
      throw optionError(
        'standard input',
        'The value on standard input exceeds the input limit of 64 MiB.',
      );
    }
  }
  return Buffer.concat(chunks);
}

/**
 * Returns the codec to write with. A value in the wrong codec would break the applications that
 * read it. If the codec is unknown, the default (`balsa`) is therefore used only if the store is
 * empty or a sampled value has that codec. Otherwise the user must pass `--codec`.
 */
async function codecOf(
  { store, codec }: OpenedTarget,
  key: string,
  signal: AbortSignal,
): Promise<CodecName> {
  if (codec !== undefined) return codec;
  for (const range of [{ gte: key }, {}, ...allRanges]) {
    for await (const sample of store.entries<Uint8Array>(range, { limit: 1, signal })) {
      const found = codecOfBytes(sample.value);
      if (found === 'balsa') return found;
      const message =
        `Cannot tell how to encode the value: this store does not record its codec, and the ` +
        `existing value of ${formatKey(sample.key)} appears ` +
        `to use the '${found}' codec. Set --codec to the codec that your applications use.`;
      throw optionError('--codec', message);
    }
  }
  return 'balsa';
}
