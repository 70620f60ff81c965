/**
 * The optional behaviour of a job queue worker: which policy is attached to which point of the
 * claim loop (`hooks.ts`), and when it applies.
 *
 * A policy cannot be left out when the worker starts, because stored state switches it on: another
 * process may set a limit, and any job may have a group. Each hook therefore has a condition,
 * `when`. For a job without options, in a queue that uses no such feature, every condition on the
 * job's path is false. The conditions test plain fields first, so that such a job runs no code in
 * the files that implement the policies.
 */

import { isStoreFull } from '../changes.ts';
import { StoppingGroups } from '../groups/grace.ts';
import { displacedAmong, isNewlyAdmitted } from '../groups/group-queue.ts';
import { PriorityGate } from '../groups/priority-gate.ts';
import type { StoredJob } from '../job-store.ts';
import {
  groupIn,
  markerPath,
  parkedPath,
  priorityIn,
  refundPath,
  reportPath,
  workerPath,
} from '../keys.ts';
import type { Successors } from '../maintenance/successors.ts';
import { isRepeatableLastAttempt } from '../writer.ts';
import type { ClaimLoop, ClaimParts } from './claim-loop.ts';
import {
  type ClaimReport,
  reportingWorkersMin,
  sendWithoutReport,
  sendWithReport,
} from './claim-reports.ts';
import { type Claim, type Commit, isContended, sizeOf } from './commit.ts';
import { FullStoreFallback } from './full-store-fallback.ts';
import type { Policy } from './hooks.ts';
import { isolationOf } from './isolation.ts';
import { LimitedClaims } from './limits/limited-claims.ts';
import { Limiter } from './limits/limiter.ts';
import { ParkedAnnouncements } from './limits/parked.ts';
import { Throttle } from './throttle.ts';
import { Tickets } from './tickets.ts';

interface PolicyParts extends ClaimParts {
  readonly successors: Successors;
}

/** The parts of the worker, and the objects that several policies share. */
interface Scope extends PolicyParts {
  readonly loop: ClaimLoop;
  readonly gate: PriorityGate;
  readonly fallback: FullStoreFallback;
  readonly announcements: ParkedAnnouncements;
  readonly limiter: Limiter;
}

/** Creates the policies of one claim loop. Hooks at the same point run in the order of this list. */
export function policiesOf(parts: PolicyParts, loop: ClaimLoop): Policy[] {
  const announcements = new ParkedAnnouncements(parts.jobStore, parts.presence, loop.outcomes);
  const limiter = new Limiter(
    { ...parts, parked: announcements },
    {
      onCapacity: (turn) => loop.wakeInRotation(turn),
      onChange: (turn) => loop.reschedule(turn),
      onDue: () => loop.requestStep(),
    },
  );
  const gate = new PriorityGate(parts);
  const fallback = new FullStoreFallback(parts, loop);
  const scope: Scope = { ...parts, loop, gate, fallback, announcements, limiter };
  return [
    pause(),
    throttle(scope),
    replacements(scope),
    priorities(scope),
    groupOrder(scope),
    cancelledGroups(scope),
    tickets(scope),
    fullStore(scope),
    parkedJobs(scope),
    limits(scope),
    holds(scope),
    claimReports(scope),
    poisonJobs(scope),
  ];
}

const always = (): boolean => true;

/** Claims nothing while the queue is paused. */
function pause(): Policy {
  let isPaused = false;
  return {
    onRules: {
      when: always,
      run: (rules) => {
        isPaused = rules.isPaused === true;
      },
    },
    blocksClaims: { when: () => isPaused },
  };
}

/** Starts jobs only slowly while many others are stuck in a full store. */
function throttle({ loop, fallback, rotation, concurrency, presence }: Scope): Policy {
  const throttle = new Throttle({ concurrency, signal: presence.signal, onDue: () => loop.wake() });
  const isThrottling = (): boolean => throttle.starts !== Infinity;
  return {
    beforeClaim: {
      when: () => fallback.isWaitingForSpace || rotation.orphans > 0 || isThrottling(),
      run: (claim) => {
        const stuck = fallback.waitingCount + rotation.orphans;
        claim.wanted = Math.min(claim.wanted, throttle.allowance(stuck));
      },
    },
    aroundStart: {
      when: isThrottling,
      run: (_, start) => {
        throttle.recordStart();
        start();
      },
    },
    afterAttempt: {
      when: (attempt, outcome) =>
        isThrottling() &&
        (outcome?.isCompleted || attempt.hasFinished) &&
        !attempt.stored.record.keepMs,
      run: () => {
        throttle.recordFreedSpace();
        loop.demand.raise();
      },
    },
  };
}

/** Lets a job that was added with `replace` take over before the worker claims another job. */
function replacements({ successors, gate }: Scope): Policy {
  const isReplaced = ({ id }: StoredJob): boolean => successors.groupsById.has(id);
  return {
    defersClaim: { when: (outcomes) => outcomes.some(({ job }) => isReplaced(job)), run: always },
    afterFinish: {
      when: isReplaced,
      run: ({ id }) => {
        gate.replacedIds.add(id);
        successors.check(id);
      },
    },
  };
}

/** Holds a claim back while a job with a higher priority is about to become available. */
function priorities({ gate }: Scope): Policy {
  // If groups can have a positive priority, check even though no new marker was seen. The watch can
  // lag, so an `add` of an urgent job may have resolved before its marker is reported.
  const mayHaveUrgentJobs = (): boolean =>
    gate.hasGroupUpdates ||
    gate.hasNegativePriority ||
    gate.groupPriorityMax > 0 ||
    gate.replacedIds.size > 0;
  return {
    onRules: { when: always, run: (_, hints) => gate.setHints(hints) },
    onReconcile: { when: always, run: () => gate.forgetLastClaim() },
    onKeyChange: {
      when: (path) => path.startsWith(markerPath),
      run: (_, { type }) => gate.handleMarker(type === 'delete'),
    },
    defersClaim: {
      when: (outcomes) => outcomes.some(({ job }) => job.record.group !== undefined),
      run: (outcomes) => gate.releasesUrgentGroup(outcomes),
    },
    beforeClaim: {
      when: ({ wanted }) => wanted > 0 && mayHaveUrgentJobs(),
      run: () => gate.awaitUrgentJobs(),
    },
    afterClaim: {
      when: (jobs) => gate.hasNegativePriority || gate.hasGivenUp || endsInNegativePriority(jobs),
      run: async (jobs, putBack) => {
        for (const job of await gate.recordClaim(jobs)) putBack.set(job, 'waiting');
      },
    },
    afterFinish: {
      when: ({ rank }) => groupIn(rank) !== undefined,
      run: () => gate.recordFreedGroup(),
    },
  };
}

/** Jobs are claimed in the order of their priority, so the last one has the lowest. */
function endsInNegativePriority(jobs: readonly StoredJob[]): boolean {
  const last = jobs.at(-1);
  return last !== undefined && priorityIn(last.rank) < 0;
}

/** Puts a claimed job back if a retried, delayed or replacement job now precedes it in its group. */
function groupOrder({ jobStore }: Scope): Policy {
  let hasLateJobs = false;
  return {
    onRules: {
      when: always,
      run: (_, hints) => {
        hasLateJobs = hints.hasLateJobs;
      },
    },
    afterClaim: {
      when: (jobs) => hasLateJobs && jobs.some(isNewlyAdmitted),
      run: async (jobs, putBack) => {
        for (const job of await displacedAmong(jobStore, jobs)) putBack.set(job, 'blocked');
      },
    },
  };
}

/** Frees the group of a cancelled job as soon as its handler on this worker has exited. */
function cancelledGroups(scope: Scope): Policy {
  const stopping = new StoppingGroups(scope);
  return {
    onReconcile: { when: always, run: () => stopping.read() },
    beforeStep: {
      when: () => stopping.marks.length > 0 && stopping.stopped.length > 0,
      run: async () => {
        await stopping.freeStopped();
        scope.gate.recordFreedGroup();
      },
    },
  };
}

/** Divides the waiting jobs among the workers on etcd, where a commit has to name its keys. */
function tickets(scope: Scope): Policy {
  const tickets = new Tickets(scope, scope.loop.demand);
  const holdsTicket = (): boolean => tickets.state.kind !== 'none';
  // Exclusive claims commit one at a time, which makes tickets unnecessary.
  const needsTicket = ({ limit, method }: Commit): boolean =>
    limit > 0 && method === 'move' && isContended(scope);
  return {
    onJobsFound: { when: () => isContended(scope), run: (count) => tickets.delayFor(count) },
    forcesCommit: { when: holdsTicket },
    aroundCommit: {
      when: (commit) => needsTicket(commit) || holdsTicket(),
      run: (commit, send) =>
        needsTicket(commit) ? tickets.claim(commit, send) : tickets.release(commit, send),
    },
  };
}

/** Stores outcomes with less detail, or later, once a full store has rejected them. */
function fullStore({ loop, fallback }: Scope): Policy {
  const isReduced = (): boolean => fallback.level.detail !== 'whole';
  return {
    onCommitError: {
      when: isStoreFull,
      run: (rejection, { mayClaim }) => {
        fallback.handleRejection(rejection);
        return { kind: 'full', hasMore: mayClaim };
      },
    },
    beforeStore: { when: isReduced, run: () => fallback.nextOutcomes() },
    capsClaim: { when: () => fallback.level.detail === 'bare', run: () => 1 },
    aroundCommit: {
      when: () => isReduced() || fallback.isWaitingForSpace,
      run: (commit, send) => fallback.commit(commit, send),
    },
    afterStep: { when: () => loop.outcomes.parked.length > 0, run: () => fallback.scheduleRetry() },
    onReconcile: { when: isReduced, run: () => fallback.reset() },
  };
}

/** Keeps jobs whose outcome is waiting for space from counting against `activeMax`. */
function parkedJobs({ loop, slots, limiter, announcements }: Scope): Policy {
  return {
    // The rules are read after every failure, during which announcements may have been missed.
    onRules: { when: always, run: () => announcements.invalidate() },
    onKeyChange: {
      when: (path) => path.startsWith(parkedPath),
      run: () => {
        announcements.invalidate();
        if (limiter.isScarce) loop.wakeInRotation();
      },
    },
    afterStep: {
      when: () =>
        loop.outcomes.parked.length > 0 &&
        !loop.needsReconcile &&
        (limiter.isScarce || limiter.isAmple),
      run: () => {
        const running = slots.attempts.flatMap((one) => (one.hasFinished ? [] : one.stored));
        return announcements.announce(loop.serial, running);
      },
    },
  };
}

/** Enforces `activeMax` and `startsMax` across all workers. */
function limits({ loop, limiter, gate, closing }: Scope): Policy {
  const claims = new LimitedClaims(limiter, loop.outcomes);
  const isLimited = ({ wanted }: Claim): boolean => limiter.hasLimits && wanted > 0;
  return {
    onRules: { when: always, run: (rules) => limiter.setRules(rules) },
    beforeClaim: {
      when: isLimited,
      run: async (claim) => {
        // The job that freed the capacity may also have freed a group with an urgent job.
        if (await claims.readAllowance(claim)) await gate.awaitUrgentJobs();
      },
    },
    capsClaim: { when: isLimited, run: (claim, stored) => claims.cap(claim, stored) },
    aroundClaim: {
      when: ({ claim }) => isLimited(claim),
      run: (commit, send) => claims.charge(commit, send),
    },
    // Claim immediately, so that the commit that frees capacity under `activeMax` also uses it.
    afterAttempt: {
      when: () =>
        limiter.hasLimits &&
        limiter.isScarce &&
        (limiter.capacityWatch.hold.isAwaited || loop.demand.claimInMs !== Infinity),
      run: () => loop.demand.raise(),
    },
    afterStep: {
      when: () => limiter.hasLimits && limiter.mustSettle(closing.aborted),
      run: () => limiter.settle({ isClosing: closing.aborted }),
    },
  };
}

/** Keeps a worker from sending requests while it knows that a limit is used up. */
function holds(scope: Scope): Policy {
  const { loop, limiter, rotation } = scope;
  const { capacityWatch, rateHold } = limiter;
  const { outcomes } = loop;
  const isScarce = (): boolean => limiter.hasLimits && limiter.isScarce;
  return {
    // A worker's own outcomes make room for as many new jobs.
    blocksClaims: {
      when: () =>
        limiter.hasLimits &&
        (rateHold.isHeld ||
          (limiter.isFull && outcomes.pending.length + outcomes.parked.length === 0)),
    },
    onKeyChange: {
      when: () => limiter.hasLimits,
      run: (path, { revision }) => {
        if (path === refundPath) rateHold.release(revision);
        else if (path.startsWith('meta/entered/waiting')) capacityWatch.handleNewJobs();
        // A worker rewrites or loses its key after a failure, which may have cost a correction.
        else if (path.startsWith(workerPath)) capacityWatch.handleFreed(revision);
      },
    },
    // The worker that frees capacity does not wait for its watch to say so.
    aroundCommit: {
      when: ({ batch }) => isScarce() && batch.count > 0,
      run: async (commit, send) => {
        commit.isRefill =
          rotation.hasPeers && !lacksSpace(scope) && sizeOf(commit) >= commit.batch.count;
        const result = await send();
        if (result.kind === 'committed' && result.claimed.length < result.stored.length)
          capacityWatch.handleFreed(result.revision);
        return result;
      },
    },
    afterAttempt: {
      when: (_, outcome) => outcome === undefined && isScarce(),
      run: () => capacityWatch.hold.release(),
    },
  };
}

/** Tells the other workers about a claim, and skips the reads that theirs make unnecessary. */
function claimReports(scope: Scope): Policy {
  const { jobStore, presence, loop, limiter, rotation } = scope;
  return {
    aroundCommit: {
      when: ({ limit, isRefill }) =>
        isRefill || (limit > 0 && rotation.count >= reportingWorkersMin),
      run: (commit, send) =>
        lacksSpace(scope)
          ? sendWithoutReport(scope, commit, send)
          : sendWithReport(scope, commit, send),
    },
    onKeyChange: {
      when: (path) => path === reportPath,
      run: (_, change) => {
        if (change.type === 'delete') return;
        const report = jobStore.records.fromValue<ClaimReport>(change.value);
        // A worker's own claim has accounted for its jobs already.
        if (report.worker !== presence.name) loop.lowerDemand(report.count);
        if (report.hasFreed) limiter.capacityWatch.handleFreed(change.revision);
        else if (loop.hasRulesOf(change.revision)) limiter.handleExhausted(report);
      },
    },
  };
}

/**
 * Whether outcomes may be waiting for space. The keys of reports and quiet counters only save reads,
 * so they must not take that space.
 */
function lacksSpace({ fallback, limiter, announcements }: Scope): boolean {
  return fallback.isWaitingForSpace || (limiter.isScarce && announcements.mustRead);
}

/** Runs a job that may have crashed its process alone, so that a crash fails only the culprit. */
function poisonJobs({ jobStore, loop, presence, slots }: Scope): Policy {
  const isolation = isolationOf(jobStore, slots.inThread);
  const onRelease = (): void => loop.requestStep();
  isolation.listeners.add(onRelease);
  presence.signal.addEventListener('abort', () => isolation.listeners.delete(onRelease));
  const isIsolating = (): boolean => isolation.state !== 'idle';
  return {
    blocksClaims: { when: () => isIsolating() && isolation.isHeld },
    aroundStart: {
      when: ({ stored }) => isIsolating() || isRepeatableLastAttempt(stored.record),
      run: (attempt) => isolation.enqueue(attempt),
    },
    afterAttempt: { when: isIsolating, run: (attempt) => isolation.leave(attempt) },
  };
}
