/**
 * Turns the network flags of a `balsa bench` configuration (a `Point`) into rules for
 * `cluster.link`. All nodes run in one process, so delay, jitter, loss and limited bandwidth are
 * emulated by injecting faults into the links between them.
 */

import { describe, nameAdvice, optionError } from '../../src/base/options/options.ts';
import type { LinkOptions } from '../../src/network/rule.ts';
import { delayMsMax, nodeIdsOf, type Point } from './point.ts';

/**
 * The queue size of a link with limited bandwidth. It exceeds any in-flight window, so that the
 * link delays messages without dropping them.
 */
const queueBytesMax = 2 ** 26;

type DelayOf = (one: string, other: string) => number;

/**
 * Returns a function that gives the one-way delay between two nodes in milliseconds, excluding
 * jitter. Throws `RAFT_INVALID_OPTION` if `--pair-delay-ms` is invalid.
 */
export function delaysOf(point: Point): DelayOf {
  const ids = nodeIdsOf(point);
  const named = new Set<string>();
  const pairs = (point.pairDelayMs?.split(',') ?? []).map((word) => {
    const invalidPair = (problem: string): Error =>
      optionError('--pair-delay-ms', `The --pair-delay-ms entry ${describe(word)} ${problem}`);
    const [, names, ms] = /^(\w+(?:-\w+)?)=((?!0\d)\d*\.?\d+)$/.exec(word) ?? [];
    if (names === undefined || Number(ms) > delayMsMax) {
      throw invalidPair(
        `is invalid. Use NODE=MS or NODE-NODE=MS with a delay from 0 to ${delayMsMax} ms, such ` +
          'as n3=40 or n1-n2=0.25.',
      );
    }
    const ends = names.split('-');
    const unknown = ends.find((end) => !ids.includes(end));
    if (unknown !== undefined) {
      throw invalidPair(`names the unknown node ${describe(unknown)}. ${nameAdvice(unknown, ids)}`);
    }
    if (ends[0] === ends[1])
      throw invalidPair('names the same node twice. Use two different nodes.');
    const name = ends.toSorted().join('-');
    if (named.has(name)) {
      throw invalidPair(
        `repeats ${name}. To measure several delays, write a list such as ${name}=1,40.`,
      );
    }
    named.add(name);
    return { ends, ms: Number(ms) };
  });
  // A delay for a pair overrides one for a node. Between entries of the same kind, the later one
  // wins.
  pairs.sort((one, other) => one.ends.length - other.ends.length);
  return (one, other) => {
    const pair = pairs.findLast(({ ends }) => ends.every((end) => end === one || end === other));
    return pair?.ms ?? point.delayMs ?? 0;
  };
}

/**
 * Returns the options for each `cluster.link` call. Links without any effect are omitted. With
 * `coversNewNodes`, nodes that join later get the same links, unless `--pair-delay-ms` is given.
 */
export function linksOf(
  point: Point,
  { coversNewNodes = false }: { coversNewNodes?: boolean } = {},
): LinkOptions[] {
  const { jitterMs = 0, lossRate = 0, bytesPerSecond, clientDelayMs = 0 } = point;
  const [ids, delayOf] = [nodeIdsOf(point), delaysOf(point)];
  const pairs =
    coversNewNodes && point.pairDelayMs === undefined
      ? [{ from: 'nodes', to: 'nodes' }]
      : ids.flatMap((from, at) => ids.slice(at + 1).map((to) => ({ from, to })));
  const links = pairs.flatMap(({ from, to }) => {
    const minMs = delayOf(from, to);
    const effects: LinkOptions = {
      ...(minMs > 0 && { delayMs: minMs }),
      ...(jitterMs > 0 && { delayMs: { kind: 'uniform', minMs, maxMs: minMs + jitterMs } }),
      ...(lossRate > 0 && { lossRate }),
      ...(bytesPerSecond !== undefined && { bytesPerSecond, queueBytesMax }),
    };
    const between = { from, to, bothWays: true };
    return Object.keys(effects).length === 0 ? [] : { ...effects, between };
  });
  const between = { from: 'clients', to: 'nodes', bothWays: true };
  return clientDelayMs === 0 ? links : [...links, { delayMs: clientDelayMs, between }];
}
