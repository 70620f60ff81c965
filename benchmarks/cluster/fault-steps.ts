/**
 * Parses the `--fault` flag of `balsa bench` into a plan for the nemesis (fault injector).
 *
 * The flag is a list of timed steps, such as `isolate-leader@3s,heal@6s`. A step either starts a
 * fault, or ends earlier ones (`heal`, `restart` or `resume`). A fault that no step ends lasts
 * until the end of the run.
 */
import { isRaftError } from '../../src/base/errors.ts';
import { describe, nameAdvice, optionError } from '../../src/base/options/options.ts';
import { suggestion } from '../../src/base/options/similar-names.ts';
import { Prng } from '../../src/base/prng.ts';
import type { FaultSpec, PlannedFault } from '../../src/lab/faults/fault.ts';
import { cutLinks, type PartitionShape } from '../../src/network/partition.ts';
import { resolve, roles } from '../../src/network/selector.ts';
import { delayMsMax, msOf, nodeIdsOf, type Point } from './point.ts';

export interface NamedFault extends PlannedFault {
  /** The step that starts the fault, without its time, such as `isolate-leader`. */
  readonly name: string;
  /** The step that ends the fault, if there is one. */
  readonly endName?: string;
}

const stepsMax = 100;
/** The end time of a fault that no step ends. It is later than the end of any run. */
const neverMs = 2 ** 30;
const shapes = ['halves', 'majority-minority', 'bridge', 'majorities-ring'] as const;
const vocabulary =
  'isolate-NODE, partition-NODE, one-way-NODE, crash-NODE, pause-NODE, transfer-NODE, ' +
  `${shapes.map((shape) => `partition-${shape}`).join(', ')}, loss-RATE (up to 1), ` +
  'delay-TIME (up to 1s), heal, restart or resume';

/** The steps that end faults, each with the kinds of fault that it ends. */
const endings: Readonly<Record<string, readonly FaultSpec['kind'][]>> = {
  heal: ['partition', 'link', 'crash', 'pause'],
  restart: ['crash'],
  resume: ['pause'],
};

/**
 * Returns the point's faults in order of their start. Throws `RAFT_INVALID_OPTION` for a step that
 * is malformed, or impossible with the point's nodes or duration.
 */
export function faultPlanOf(point: Point): NamedFault[] {
  const words = point.fault?.split(',') ?? [];
  if (words.length > stepsMax) {
    throw faultError(`--fault has ${words.length} steps, but the limit is ${stepsMax}.`);
  }
  const steps = words.map((word) => stepOf(word.trim(), point));
  const plan: NamedFault[] = [];
  for (const { name, at } of steps.sort((one, other) => one.at - other.at)) {
    const [, ending, who = 'all'] = /^(heal|restart|resume)(?:-(.+))?$/.exec(name) ?? [];
    if (ending === undefined) {
      const fault = faultOf(name);
      checkVictims(name, fault, point);
      plan.push({ name, at, until: neverMs, fault });
      continue;
    }
    const ended = plan.filter((one) => {
      const isMeant = who === 'all' || one.name.endsWith(`-${who}`);
      return isMeant && one.until === neverMs && endings[ending]?.includes(one.fault.kind);
    });
    if (ended.length === 0) {
      throw faultError(
        `The --fault step ${describe(name)} has no active fault to end. Add a matching fault ` +
          'at an earlier time, or remove the step.',
      );
    }
    for (const one of ended) Object.assign(one, { until: at, endName: name });
  }
  return plan;
}

function stepOf(word: string, { seconds }: Point): { name: string; at: number } {
  const [, name = '', time = ''] = /^(.+)@(.*)$/.exec(word) ?? [];
  const at = msOf(time);
  if (Number.isNaN(at)) {
    throw faultError(
      `The --fault step ${describe(word)} has no valid time. Write each step as NAME@TIME, ` +
        'such as heal@6s or heal@500ms.',
    );
  }
  if (at < seconds * 1_000) return { name, at };
  throw faultError(
    `The --fault step ${describe(word)} would never happen, because the run ends at ` +
      `${seconds} s. Use an earlier time or increase --seconds.`,
  );
}

function faultOf(name: string): FaultSpec {
  const [, verb, rest = ''] = /^(one-way|[a-z]+)-(.+)$/.exec(name) ?? [];
  const nodes = rest.split('+').map((who) => {
    return who === 'follower' ? 'random follower' : who.replaceAll('-', ' ');
  });
  const cut = (shape: PartitionShape): FaultSpec => ({ kind: 'partition', shape, mode: 'drop' });
  if (verb === 'crash' || verb === 'pause') return { kind: verb, nodes };
  if (verb === 'transfer') return { kind: verb, to: nodes };
  if (verb === 'isolate') return cut({ kind: verb, nodes });
  if (verb === 'one-way') return cut({ kind: verb, from: nodes });
  if (verb === 'partition') {
    const kind = shapes.find((shape) => shape === rest);
    return cut(kind === undefined ? { kind: 'symmetric', groups: [nodes] } : { kind });
  }
  const [lossRate, delayMs] = [Number(rest), msOf(rest)];
  const kind = 'link';
  if (verb === 'loss' && lossRate > 0 && lossRate <= 1) return { kind, options: { lossRate } };
  if (verb === 'delay' && delayMs > 0 && delayMs <= delayMsMax)
    return { kind, options: { delayMs } };
  if (verb === 'loss' || verb === 'delay') {
    const expected =
      verb === 'loss'
        ? 'a rate above 0 and up to 1, such as loss-0.1'
        : 'a time above 0 and up to 1s, such as delay-50ms';
    throw faultError(`The --fault step ${describe(name)} needs ${expected}.`);
  }
  const advice = suggestion(name, stepNames(rest || 'leader')) ?? `Expected one of ${vocabulary}.`;
  throw faultError(`Unknown fault ${describe(name)} in --fault. ${advice}`);
}

/** Returns the valid steps that a misspelt one with the argument `rest` may have meant. */
function stepNames(rest: string): string[] {
  const verbs = ['isolate', 'partition', 'one-way', 'crash', 'pause', 'transfer'];
  return [...verbs.map((verb) => `${verb}-${rest}`), ...Object.keys(endings)];
}

/** Throws unless the fault would affect at least one node or link of the point's cluster. */
function checkVictims(name: string, fault: FaultSpec, point: Point): void {
  const nodes = nodeIdsOf(point);
  const context = { nodes, leaderId: point.leader, prng: new Prng(0) };
  const hits = (): boolean => {
    if (fault.kind === 'partition') return cutLinks(fault.shape, context).length > 0;
    if (fault.kind === 'transfer') return resolve(fault.to, context).length === 1;
    return 'nodes' in fault ? resolve(fault.nodes ?? [], context).length > 0 : nodes.length > 1;
  };
  try {
    if (hits()) return;
  } catch (error) {
    if (!isRaftError(error)) throw error;
    if (error.code === 'RAFT_UNKNOWN_NODE') {
      const known = [...nodes, 'follower', ...roles.map((role) => role.replaceAll(' ', '-'))];
      const who = String(error.details.nodeId).replaceAll(' ', '-');
      const advice = nameAdvice(who, [...known, ...(name.startsWith('partition-') ? shapes : [])]);
      throw faultError(
        `Unknown node ${describe(who)} in the --fault step ${describe(name)}. ${advice}`,
      );
    }
  }
  const rule =
    fault.kind === 'transfer'
      ? 'A transfer must select exactly one node.'
      : 'A fault must affect at least one node or link.';
  throw faultError(
    `The --fault step ${describe(name)} is not possible with --nodes ${nodes.length}. ${rule}`,
  );
}

function faultError(message: string): Error {
  return optionError('--fault', message);
}
