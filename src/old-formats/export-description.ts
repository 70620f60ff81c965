/**
 * Normalizes the description (the metadata header) of a backup file, so that exports from the
 * oldest on-disk format can still be restored.
 *
 * Data formats 1 and 2 both label their exports as version 1. They are told apart by the
 * description: format 1 has `machine`, and later formats have `machines`.
 */

/**
 * The description in format 1. The export holds either the key-value store or one unnamed custom
 * state machine, and there is only one codec.
 */
interface Format1Description {
  readonly machine: 'store' | 'own';
}

/** The description in format 2 and later. */
interface LaterDescription {
  readonly machines: Readonly<Record<string, string>>;
  readonly codec?: 'balsa' | 'json' | 'bytes' | undefined;
}

export function descriptionOfAnyFormat(
  description: LaterDescription | Format1Description,
): LaterDescription {
  if (!('machine' in description)) return description;
  return { machines: description.machine === 'own' ? { '': '' } : {}, codec: 'balsa' };
}
