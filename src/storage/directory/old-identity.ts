/**
 * Converts a node's `identity.json` from earlier data formats. That file records which cluster and
 * node a data directory belongs to, and which state machines it holds.
 *
 * Formats 1 and 2 both contain `"format": 1`, so they are told apart by their other fields:
 *
 *     format 1   no checksum; `machine` is a phrase that describes the one state machine
 *     format 2   has `checksum` and `machines`
 *     mixed      the format 1 release opened a format 2 directory and added `machine`
 */
import type { Identity, MachineNames } from '../descriptions.ts';

type Members = Readonly<Record<string, unknown>>;

const store = 'the key-value store';
const namePrefix = 'the state machine ';

/**
 * Converts a parsed identity of format 1 or 2. Returns `undefined` if it is damaged. `checksumOf`
 * computes the format 2 checksum.
 */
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
  // The checksum may predate changes by the format 1 release. Besides adding `machine`, that
  // release completes an interrupted bootstrap, which changes `state`.
  const before = [rest, { ...rest, state: 'founding' }];
  if (!before.some((earlier) => checksumOf(earlier) === checksum)) return undefined;
  const machines = { ...own, ...identity.machines };
  return { ...identity, machines, format1Log: { isStore, isMixed: true } };
}

/**
 * Adds `initialLimits` to an identity from format 3 or earlier. Format 3 applied its log with the
 * limits from the most recent start, and used the defaults below.
 */
export function format3IdentityOf(identity: Identity): Identity {
  const { limits = {} } = identity;
  const { sessionsMax = 10_000, outstandingMax = 65_536, sessionTtlMs = 86_400_000 } = limits;
  const initialLimits = { sessionsMax, serialWindowMax: outstandingMax, sessionTtlMs };
  return identity.format1Log ? identity : { ...identity, initialLimits };
}

function nameIn(sentence: string): string {
  return sentence.startsWith(namePrefix) ? sentence.slice(namePrefix.length) : '';
}

/**
 * Whether the fields are exactly those of format 1. Any other field indicates a later identity that
 * has lost its checksum.
 */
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
