/**
 * Lists the global functions that read a clock or generate random values, such as `Date.now`,
 * `Temporal.Now.instant` and `Math.random`, each with the replacement that code inside `simulate`
 * gets. The replacements use the virtual time and seeded randomness of the caller's
 * `SimulationContext`. `global-proxies.ts` installs them as proxies.
 */
import crypto from 'node:crypto';
import { performance as mainPerformance } from 'node:perf_hooks';
import { runInThisContext } from 'node:vm';
import { mainProcess } from '../../../base/time/clock.ts';
import type { SimulationContext } from './context.ts';
import type { ProxyTarget } from './global-proxies.ts';
import { cryptoFunctions } from './random-bytes.ts';

/** The `process` objects to patch. There can be two, because Jest gives each test file a copy. */
export const processes: readonly NodeJS.Process[] = [...new Set([process, mainProcess])];

/**
 * The global object of the main realm. Jest runs a test file in another realm, with its own `Date`
 * and `Math`, but a custom state machine's module is loaded in this one.
 */
const mainRealm: typeof globalThis = runInThisContext('globalThis');

/** The original `Date` class, which a module may have saved before a test faked it. */
const originalDate = Date;

const date: Pick<ProxyTarget, 'call' | 'construct'> = {
  call: (simulationContext) => new originalDate(dateMs(simulationContext)).toString(),
  construct: (simulationContext, args) => (args.length === 0 ? [dateMs(simulationContext)] : args),
};

const nowMs = (simulationContext: SimulationContext): number => simulationContext.nowMs();
const random = (simulationContext: SimulationContext): number => simulationContext.random();

/**
 * The `Date` constructor. It is proxied only during a simulation, because a module may compare an
 * object's constructor with the `Date` that it saved.
 */
export const dateClass: readonly ProxyTarget[] = [
  { owner: () => globalThis, name: 'Date', ...date },
  { owner: () => mainRealm, name: 'Date', ...date },
  { owner: () => originalDate.prototype, name: 'constructor', ...date },
];

/** The clock and random functions, which are proxied permanently. */
export const clockAndRandomFunctions: readonly ProxyTarget[] = [
  { owner: () => Date, name: 'now', call: dateMs },
  { owner: () => originalDate, name: 'now', call: dateMs },
  { owner: () => mainRealm.Date, name: 'now', call: dateMs },
  ...[...new Set([globalThis, mainRealm])].flatMap(temporalClocks),
  { owner: () => globalThis.performance, name: 'now', call: nowMs },
  { owner: () => mainPerformance, name: 'now', call: nowMs },
  { owner: () => Math, name: 'random', call: random },
  { owner: () => mainRealm.Math, name: 'random', call: random },
  { owner: () => crypto, name: 'randomUUID', call: uuid },
  { owner: () => crypto.webcrypto, name: 'randomUUID', call: uuid },
  { owner: () => crypto, name: 'randomUUIDv7', call: timeOrderedUuid },
  ...cryptoFunctions,
  ...processes.flatMap((owner): ProxyTarget[] => [
    { owner: () => owner, name: 'hrtime', call: timePair },
    { owner: () => owner.hrtime, name: 'bigint', call: nanoseconds },
    {
      owner: () => owner,
      name: 'uptime',
      call: (simulationContext) => simulationContext.nowMs() / 1_000,
    },
  ]),
];

function dateMs(simulationContext: SimulationContext): number {
  return Math.floor(simulationContext.calendarMs());
}

/** Lists the functions of a realm's `Temporal.Now` that read the clock. */
function temporalClocks(realm: typeof globalThis): ProxyTarget[] {
  const original = realm.Temporal;
  // Node.js can be built without Temporal.
  if (original === undefined) return [];
  const instant = (simulationContext: SimulationContext): Temporal.Instant =>
    original.Instant.fromEpochMilliseconds(dateMs(simulationContext));
  const zoned = (
    simulationContext: SimulationContext,
    [zone = original.Now.timeZoneId()]: unknown[],
  ): Temporal.ZonedDateTime =>
    instant(simulationContext).toZonedDateTimeISO(zone as Temporal.TimeZoneLike);
  const calls: Record<string, ProxyTarget['call']> = {
    instant,
    zonedDateTimeISO: zoned,
    plainDateTimeISO: (simulationContext, args) => zoned(simulationContext, args).toPlainDateTime(),
    plainDateISO: (simulationContext, args) => zoned(simulationContext, args).toPlainDate(),
    plainTimeISO: (simulationContext, args) => zoned(simulationContext, args).toPlainTime(),
  };
  // Fake timers may replace the global, while a module keeps the original.
  return Object.entries(calls).flatMap(([name, call]) => [
    { owner: () => realm.Temporal?.Now, name, call },
    { owner: () => original.Now, name, call },
  ]);
}

function nanoseconds(simulationContext: SimulationContext): bigint {
  return BigInt(Math.round(simulationContext.nowMs() * 1e6));
}

/**
 * Implements `process.hrtime`: returns `[seconds, nanoseconds]`, relative to `since` if it is
 * given.
 */
function timePair(simulationContext: SimulationContext, [since]: unknown[]): [number, number] {
  const [seconds, rest] = (since ?? [0, 0]) as [number, number];
  const passed = nanoseconds(simulationContext) - BigInt(seconds) * 1_000_000_000n - BigInt(rest);
  return [Number(passed / 1_000_000_000n), Number(passed % 1_000_000_000n)];
}

/** Generates a version 4 UUID (RFC 9562, section 5.4). */
function uuid(simulationContext: SimulationContext): string {
  const digit = (from: number, count: number): string =>
    (from + Math.floor(simulationContext.random() * count)).toString(16);
  const digits = (length: number): string => Array.from({ length }, () => digit(0, 16)).join('');
  return `${digits(8)}-${digits(4)}-4${digits(3)}-${digit(8, 4)}${digits(3)}-${digits(12)}`;
}

/** Generates a version 7 UUID, which starts with a 48-bit timestamp (RFC 9562, section 5.7). */
function timeOrderedUuid(simulationContext: SimulationContext): string {
  const timestamp = BigInt.asUintN(48, BigInt(dateMs(simulationContext)));
  const digits = timestamp.toString(16).padStart(12, '0');
  return uuid(simulationContext).replace(/^.{14}4/, `${digits.slice(0, 8)}-${digits.slice(8)}-7`);
}
