/**
 * Formats the calls of a failed run of `simulate` for its error message: which client made which
 * call, in what order, with what result, and at which line. The faults appear between the calls.
 *
 * A long run is cut down to the calls that are likely to explain the failure: those around a fault
 * or a switch between clients, and the last ones.
 */
import { counted } from '../../base/format/figures.ts';
import { printable } from '../../base/runtime/printable.ts';
import type { EndedCall } from './calls/call.ts';
import type { LoggedFault } from './faults/fault-log.ts';

const callsMax = 30;
/** The number of calls at the end of the run that are always shown. */
const lastCalls = 4;
/**
 * The minimum number of identical consecutive calls, such as polls, that are folded into one line.
 */
const foldedMin = 4;
const nameWidthMax = 24;

interface Line {
  readonly atMs: number;
  readonly client?: string;
  readonly text: string;
  /** The number of equal calls that the line represents. Default: 1. */
  readonly count?: number;
}

/** Returns the lines of the interleaving, or none if the run made no calls and met no faults. */
export function interleavingOf(
  calls: readonly EndedCall[],
  faults: readonly LoggedFault[],
): string[] {
  const all: Line[] = [
    ...calls.filter(({ isHidden }) => !isHidden).map(lineOf),
    ...faults.map(({ atMs, text }) => ({ atMs, text })),
  ].sort((one, other) => one.atMs - other.atMs);
  const lines = folded(all);
  const shown = selected(lines);
  const widths = [...shown].map((at) => lines[at]?.client?.length ?? 0);
  const width = Math.min(nameWidthMax, Math.max(0, ...widths));
  const texts: string[] = [];
  let omitted = 0;
  for (const [at, { client, text, count = 1 }] of lines.entries()) {
    if (shown.has(at)) {
      if (omitted > 0) texts.push(`  … ${counted(omitted, 'more call')}`);
      texts.push(client === undefined ? `  ! ${text}` : `  ${client.padEnd(width)}  ${text}`);
    }
    omitted = shown.has(at) ? 0 : omitted + count;
  }
  return texts.map(printable);
}

function lineOf({ client, text, line, at, tookEffectAt }: EndedCall): Line {
  return { atMs: tookEffectAt ?? at, client, text: line ? `${text}  (${line})` : text };
}

/** Replaces each long series of equal calls with one line. */
function folded(lines: readonly Line[]): Line[] {
  const series: { readonly line: Line; count: number }[] = [];
  for (const line of lines) {
    const last = series.at(-1);
    const isSame = line.client !== undefined && line.client === last?.line.client;
    if (isSame && line.text === last?.line.text) last.count += 1;
    else series.push({ line, count: 1 });
  }
  return series.flatMap(({ line, count }) =>
    count < foldedMin
      ? Array(count).fill(line)
      : { ...line, text: `${line.text}, ${count} times`, count },
  );
}

/**
 * Returns the positions of the lines to show: all faults, and the calls nearest to a point of
 * interest (`landmarks`), which is a fault, a switch between clients or the end of the run.
 */
function selected(lines: readonly Line[]): Set<number> {
  const isFault = (at: number): boolean => lines[at]?.client === undefined;
  const positions = [...lines.keys()];
  const faults = positions.filter(isFault);
  if (lines.length - faults.length <= callsMax) return new Set(positions);
  const switches = positions.filter((at) => at > 0 && lines[at]?.client !== lines[at - 1]?.client);
  // If the clients alternate constantly, the switches say nothing about the failure.
  const landmarks = new Set(switches.length > callsMax ? faults : [...faults, ...switches]);
  landmarks.add(lines.length - lastCalls / 2);
  const shown = new Set(faults);
  const roomLeft = (): boolean => shown.size - faults.length < callsMax;
  for (const at of positions.slice(-lastCalls)) shown.add(at);
  const reach = Math.max(2, Math.floor(callsMax / landmarks.size / 2));
  for (let distance = 0; distance < reach; distance += 1) {
    for (const landmark of [...landmarks].reverse())
      for (const at of [landmark + distance, landmark - distance - 1])
        if (lines[at] !== undefined && roomLeft()) shown.add(at);
  }
  return shown;
}
