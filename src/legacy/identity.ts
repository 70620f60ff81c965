/**
 * Reads the `identity.json` of earlier data formats. Formats 1 and 2 both say `"format": 1`.
 *
 *     format 1   no checksum; `machine` is a sentence about the one state machine
 *     format 2   `checksum`, and `machines`
 *     both       the release of format 1 has opened a directory of format 2, and added `machine`
 */
import type { Identity, MachineNames } from '../storage/descriptions.js';

type Members = Readonly<Record<string, unknown>>;

const store = 'the key-value store';
const namePrefix = 'the state machine ';

/** `undefined` for a damaged one. `checksumOf` is the checksum of format 2. */
export function oldIdentityOf(
  { checksum, ...members }: Members,
  checksumOf: (members: object) => string,
): Identity | undefined {
  const { machine, ...rest } = members;
  if (machine !== undefined && typeof machine !== 'string') return undefined;
  const isStore = machine === undefined || machine === store;
  const own: MachineNames = isStore ? {} : { '': nameIn(machine) };
  if (checksum === undefined) {
    if (!isFormat1(rest)) return undefined;
    return { ...rest, machines: own, codec: 'balsa', format1Log: { isStore, isMixed: false } };
  }
  const identity = { ...rest, format: 2 } as unknown as Identity;
  if (checksum === checksumOf(members)) return identity;
  // The release of format 1 also ends a founding that was interrupted.
  const before = [rest, { ...rest, state: 'founding' }];
  if (!before.some((earlier) => checksumOf(earlier) === checksum)) return undefined;
  const machines = { ...own, ...identity.machines };
  return { ...identity, machines, format1Log: { isStore, isMixed: true } };
}

/** Format 3 applied its log with the limits of the last start, and had these defaults. */
export function format3IdentityOf(identity: Identity): Identity {
  const { limits = {} } = identity;
  const { sessionsMax = 10_000, outstandingMax = 65_536, sessionTtlMs = 86_400_000 } = limits;
  const initialLimits = { sessionsMax, serialWindowMax: outstandingMax, sessionTtlMs };
  return identity.format1Log ? identity : { ...identity, initialLimits };
}

function nameIn(sentence: string): string {
  return sentence.startsWith(namePrefix) ? sentence.slice(namePrefix.length) : '';
}

/** Any other member shows a later identity whose checksum is lost. */
function isFormat1(members: Members): members is Members & Identity {
  const { format, clusterId, nodeId, nodes, state, ...others } = members;
  return (
    format === 1 &&
    typeof clusterId === 'string' &&
    typeof nodeId === 'string' &&
    Array.isArray(nodes) &&
    nodes.every((node) => typeof node === 'string') &&
    (state === 'founding' || state === 'founded') &&
    Object.keys(others).length === 0
  );
}
