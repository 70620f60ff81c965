/**
 * Formats values for the dashboard, in the notation of `util.inspect`. The console and the Store
 * view both use these functions, so a value looks the same in either.
 */
import { inspectText } from '../../../base/print/inspect-text.ts';

const previewLengthMax = 200;
const oneLine = { breakLength: Infinity, compact: true };

/** Formats a value as a short, single-line preview. */
export function previewOf(value: unknown): string {
  const limits = { maxArrayLength: 30, maxStringLength: previewLengthMax };
  const text = inspectText(value, { lengthMax: previewLengthMax, depth: 3, ...oneLine, ...limits });
  // An error's stack has line breaks in any layout.
  return text.replace(/\n */g, ' ');
}

/** Formats a value in full, up to `lengthMax` characters. */
export function textOf(value: unknown, lengthMax: number): string {
  const limits = { maxArrayLength: 1_000, maxStringLength: lengthMax };
  return inspectText(value, { lengthMax, depth: 20, ...limits });
}
