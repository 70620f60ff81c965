/** The error of a seed that has failed. */

import { stripVTControlCharacters } from 'node:util';
import { isRaftError, packError, RaftError } from '../../base/errors.js';
import { describe } from '../../base/options/options.js';
import { type BegunCall, placedText } from './calls/call.js';
import { framesText, userFramesOf } from './calls/call-site.js';

/** The longest chain of wrapped errors that is followed. */
const causesMax = 8;

/** What is known of a failed seed. */
export interface SeedFailure {
  /** The seed. */
  readonly seed: number;
  /** What the test has thrown, or why it cannot end. */
  readonly cause: unknown;
  /** The random faults that are left after shrinking, as sentences. */
  readonly faults: readonly string[];
  /** The path of the page that replays the run, if one was written. */
  readonly page: string | undefined;
  /** More lines for the message. */
  readonly notes: readonly string[];
}

/** What `simulate` rejects with if a seed fails. Its code is `RAFT_SIMULATION_FAILED`. */
export interface SimulationError extends RaftError, Omit<SeedFailure, 'notes' | 'cause'> {}

/** The message of whatever was thrown, without the colours of a test runner. */
export function messageOf(thrown: unknown): string {
  const { message } = (thrown ?? {}) as { message?: unknown };
  return typeof message === 'string' ? stripVTControlCharacters(message).trim() : describe(thrown);
}

/** The same, after the call that has rejected with it. */
export function failureText(thrown: unknown, call: BegunCall | undefined): string {
  const message = messageOf(thrown);
  return call === undefined ? message : `${call.client} calls ${placedText(call)}: ${message}`;
}

/** Returns a thrown value and its causes, outermost first. */
export function causeChain(thrown: unknown): object[] {
  const chain: object[] = [];
  for (let one = thrown; one && chain.length < causesMax; one = Object(one).cause) {
    chain.push(Object(one));
  }
  return chain;
}

/**
 * Returns lines to append to a message, which say where the user's code threw the innermost cause.
 * Some test runners, such as ava, do not print causes. Empty if the error comes only from balsa.
 */
export function originText(thrown: unknown): string {
  const frames = causeChain(thrown)
    .filter((error) => !isRaftError(error))
    .map(userFramesOf)
    .findLast(({ length }) => length > 0);
  return framesText('Thrown', frames ?? []).replaceAll('\n', '\n  ');
}

export function simulationError(failure: SeedFailure, call?: BegunCall): SimulationError {
  const { seed, cause, faults, page, notes } = failure;
  const lines = [
    `seed ${seed} fails: ${failureText(cause, call)}${originText(cause)}`,
    '',
    faults.length === 0 ? 'It fails without any drawn fault.' : 'Faults:',
    ...faults.map((sentence) => `  ${sentence}`),
    ...notes,
    ...(page === undefined ? [] : [`This page replays it: ${page}`]),
    `Repeat it with the option { seed: ${seed} }, or with BALSA_SEED=${seed}`,
  ];
  return errorOf(lines.join('\n'), failure, call?.site.frames);
}

/** The error of a simulation that is wrong as a whole. No fault explains it. */
export function wholeError(message: string, seed: number, cause?: unknown): SimulationError {
  return errorOf(message, { seed, cause, faults: [], page: undefined });
}

function errorOf(
  message: string,
  { seed, cause, faults, page }: Omit<SeedFailure, 'notes'>,
  frames: string = framesOf(cause),
): SimulationError {
  const error = new RaftError('RAFT_SIMULATION_FAILED', message, { cause });
  // Test runners point at the first line of the user in a stack, and ava shows no cause.
  error.stack = String(error.stack).replace(error.message, (text) => text + frames);
  // Vitest shows only this record. It first replaces the cause by a copy with its differences.
  const toJSON = (): unknown => {
    const copy = error.cause === cause ? {} : { cause: error.cause };
    return { ...packError(error), seed, faults, page, ...copy };
  };
  Object.defineProperty(error, 'toJSON', { value: toJSON });
  return Object.assign(error, { seed, faults, page });
}

export function isAvaFailure(thrown: unknown): boolean {
  return Object(thrown).name === 'TestFailure';
}

/** After a failed `t.is`, ava shows that assertion alone, and not what the test rejects with. */
export function printIfHidden(error: SimulationError): void {
  if (isAvaFailure(error.cause)) console.error(`\n${error.message}\n`);
}

/** The lines of a stack that are not in Node.js, each after a line break. */
function framesOf(thrown: unknown): string {
  const frames = String(Object(thrown).stack).match(/\n {4}at (?!.*\bnode:).*/g);
  return frames?.join('') ?? '';
}
