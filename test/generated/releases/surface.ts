/** Determines from a release's list of public names which generated calls it supports. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cacheCalls } from '../cache/calls.ts';
import { type Call, pathsOf, type Table } from '../dice.ts';
import { machineCalls } from '../machine/calls.ts';
import { openCalls, queueCalls } from '../queue/calls.ts';
import { atomicSteps, storeCalls, transactionSteps } from '../store/calls.ts';

const calls = { ...cacheCalls, ...storeCalls, ...queueCalls, ...openCalls, ...machineCalls };

function namesOf(checkout: string): Set<string> {
  const lines = readFileSync(join(checkout, 'test/releases/surface.txt'), 'utf8').split('\n');
  return new Set(lines.map((line) => line.split(' ')[2]));
}

export function offersOf(checkout: string): (call: Call) => boolean {
  const names = namesOf(checkout);
  // The list leaves out the fields of a transaction's `once`.
  for (const field of ['key', 'ttlMs', 'fingerprint', 'onRepeat'])
    names.add(`TransactionOptions.once.${field}`);
  // The list has some members of `BalsaAtomic` only under its base type.
  const has = (name: string) => names.has(name) || names.has(name.replace(/^Balsa/, ''));

  function offers(table: Table<unknown>, call: Call): boolean {
    const { method, options = {}, steps = [] } = call;
    const { member, types = [] } = table[method];
    const paths = [...pathsOf(options), ...(typeof options.once === 'string' ? ['once.key'] : [])];
    const isInline = (path: string) => [1, 2, 3].some((at) => has(`${member}(${at}).${path}`));
    return (
      (member === undefined || has(member)) &&
      paths.every((path) => isInline(path) || types.some((type) => has(`${type}.${path}`))) &&
      steps.every((step) => offers(method === 'atomic' ? atomicSteps : transactionSteps, step))
    );
  }
  return (call) => offers(calls, call);
}
