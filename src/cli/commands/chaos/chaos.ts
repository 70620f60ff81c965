/**
 * Implements `balsa chaos`, a Jepsen-style test of a live cluster.
 *
 * The command starts a cluster and runs concurrent clients on it, while a nemesis injects faults
 * such as partitions, crashes, disk errors and membership changes. Every call and its result is
 * recorded in a history. Afterwards the command checks that the history is linearizable and that
 * all nodes converge to the same state.
 *
 * `chaos-target.ts` applies the faults to the cluster, and `chaos-files.ts` writes the history to a
 * file.
 */

import { basename } from 'node:path';
import { counted } from '../../../base/format/figures.ts';
import {
  decimal,
  integer,
  oneOf,
  optional,
  optionError,
  text,
} from '../../../base/options/options.ts';
import { setting, type ValuesOf } from '../../../base/options/setting.ts';
import { Prng } from '../../../base/prng.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { Client } from '../../../client/client.ts';
import { openClient } from '../../../client/port.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import { createCluster } from '../../../cluster/create-cluster.ts';
import { clusterSeed, clusterSize } from '../../../cluster/options.ts';
import type { HistoryEvent } from '../../../lab/check/event.ts';
import { operationsOf } from '../../../lab/check/operation.ts';
import type { Band } from '../../../lab/check/page/history-page.ts';
import {
  diskNames,
  drawPlan,
  memberNames,
  type NemesisName,
  nemesisNames,
  parseNemesis,
} from '../../../lab/faults/fault-plan.ts';
import { Nemesis } from '../../../lab/faults/nemesis.ts';
import { HistoryRecorder } from '../../../lab/faults/recorder.ts';
import { needsOf, workloadNames } from '../../../lab/faults/workload.ts';
import { ScratchDirectory } from '../../../lab/measure/scratch-directory.ts';
import { faultEvent } from '../../../lab/recording/events.ts';
import type { RecordedEvent } from '../../../lab/recording/recording.ts';
import { prepareInputLogs } from '../../../replica/input-log/input-log-file.ts';
import { type CommandMaker, exitCode } from '../../command.ts';
import { define } from '../../define-command.ts';
import { LeaderWatch } from '../../leader-watch.ts';
import { checkOutputFile } from '../../output-file.ts';
import { writeEvents } from '../../pages/run-events.ts';
import { createProgress } from '../../terminal/progress.ts';
import type { Terminal } from '../../terminal/terminal.ts';
import { exitCodeOf, runStep, verdictLine, worstOf, writePage } from '../../verdict.ts';
import { check, checkSeconds } from '../check.ts';
import { MembershipChanges } from './chaos-changes.ts';
import { HistoryFile } from './chaos-files.ts';
import { faultTarget, restartStopped } from './chaos-target.ts';

const options = {
  nodes: setting('the number of nodes', clusterSize),
  clients: setting(
    'the number of concurrent clients, each making one call at a time',
    integer({ min: 1, max: 64, default: 8 }),
  ),
  seconds: setting(
    'how long to inject faults, in seconds',
    decimal({ min: 0.1, max: 86_400, default: 10 }),
  ),
  nemesis: setting(
    'the faults to inject, by default all',
    optional<readonly NemesisName[]>({
      expected: 'all, none, or a comma-separated list of the faults below',
      accept: (names, option) => parseNemesis(option, String(names)),
    }),
  ),
  workload: {
    help: 'the kind of operations that the clients run',
    ...oneOf(workloadNames),
    default: 'register' as const,
  },
  history: setting('where to save the history of client calls', optional(text('a file'))),
  html: setting('where to write an HTML timeline of the history', optional(text('a file'))),
  record: setting(
    'where to record the inputs of every node, for "balsa sim playback"',
    optional(text('a directory')),
  ),
  timeout: setting('the time limit for the linearizability check, in seconds', checkSeconds),
  seed: setting('the random seed for faults and requests', optional(clusterSeed)),
};

type ChaosOptions = ValuesOf<typeof options>;
type Flags = ChaosOptions & { readonly nemesis: readonly NemesisName[] };

export const chaosCommand: CommandMaker = define({
  name: 'chaos',
  summary: 'test real threads under faults, in real time',
  description:
    'Starts a cluster on real threads, and runs clients against it while injecting faults. ' +
    'Records every request and response in a history, and checks that the history is ' +
    'linearizable. Use "balsa sim" instead for faster runs that a seed reproduces exactly, and ' +
    '"balsa check" to check a history that you already have.',
  options,
  examples: `
Faults for --nemesis:
  partition, one-way, loss, delay, duplication, reordering, corruption, pause, crash, restart,
  transfer, disk-error, disk-full, disk-stall, disk-flip, disk-astray, disk (all disk faults),
  member-add, member-promote, member-remove, member-replace, member-resize, member (all
  membership changes). With disk faults, the nodes keep their data in a temporary directory.

Examples:
  balsa chaos
  balsa chaos --nodes 5 --workload append --nemesis partition,crash --history history.jsonl
  balsa chaos --seconds 60 --html page.html

Exit codes:
  0    the history is linearizable
  1    the history is not linearizable, or the nodes' states differ at the end
  2    the command line is invalid, or a file cannot be written
  3    the run is inconclusive: the check ran out of time or memory, no call succeeded,
       or none of the faults in --nemesis was injected`,
  run,
});

/**
 * The timeout for startup, elections and convergence. It is generous so that a busy machine is not
 * mistaken for a broken cluster.
 */
const clusterTimeoutMs = 60_000;

async function run(given: ChaosOptions, terminal: Terminal): Promise<number> {
  const flags = { ...given, nemesis: nemesisOf(given) };
  const { nodes: size, history, html, seed: givenSeed, record: recordTo } = flags;
  // Validate `--record` first, because opening the history file truncates it.
  if (recordTo !== undefined) await prepareInputLogs(recordTo, '--record');
  using output = history === undefined ? undefined : await HistoryFile.open(history);
  if (html !== undefined) await checkOutputFile('--html', html);
  // Disk faults require the nodes to keep their data on disk.
  using data = needsDisks(flags.nemesis) ? new ScratchDirectory() : undefined;
  await using cluster = await createCluster({
    size,
    ...needsOf(flags.workload).cluster,
    ...(data === undefined ? {} : { dataDir: data.path }),
    ...(givenSeed === undefined ? {} : { seed: givenSeed }),
    ...(recordTo === undefined ? {} : { recordTo }),
    // The nemesis kills nodes often, and the supervisor must not take that for a crash loop.
    restart: { intensity: 1_000_000 },
    startTimeoutMs: clusterTimeoutMs,
  });
  const { seed } = cluster.options;
  terminal.stderr.write(`seed ${seed}\n`);
  using watch = new LeaderWatch(cluster);
  const recorded = await record(cluster, flags, terminal, output);
  terminal.signal.throwIfAborted();
  const { events, bands, faultEvents, recorder } = recorded;
  const leaders = watch.leaders((atMs) => recorder.nanoseconds(atMs));
  const { signal, stdout } = terminal;
  const name = history ?? `${flags.workload}, seed ${seed}`;
  const checked = await check(name, operationsOf(events), flags.timeout, signal);
  const { result } = checked;
  stdout.write(`${verdictLine(checked)}\n`);
  stdout.write(`  ${summary(events, bands, recorded)}\n`);
  const codes = [exitCodeOf[result.verdict]];
  if (bands.length === 0 && flags.nemesis.length > 0) {
    const advice = 'Increase --seconds or --nodes.';
    terminal.stderr.write(`balsa: No fault was injected during the run. ${advice}\n`);
    if (given.nemesis !== undefined) codes.push(exitCode.unknown);
  }
  if (output !== undefined)
    codes.push(await runStep(terminal, '', () => output.finish({ bands, leaders })));
  if (recordTo !== undefined) {
    const seen = { faults: faultEvents, checked, zeroMs: recorder.startMs };
    codes.push(await runStep(terminal, '', () => writeEvents(recordTo, seen)));
  }
  const pages = [{ name: basename(name), result, bands, leaders }];
  if (html !== undefined) codes.push(await runStep(terminal, '', () => writePage(html, pages)));
  // Replicas that have applied the same log must have the same state. This throws if they don't.
  await cluster.waitForConverged({ timeoutMs: clusterTimeoutMs, signal });
  return worstOf(codes);
}

/**
 * Returns the kinds of fault to inject. The input logs of `--record` support only in-memory nodes
 * and a fixed membership. With that flag, disk and membership faults are therefore dropped from the
 * full list, and a custom list that includes them is rejected.
 */
function nemesisOf({ nemesis = nemesisNames, record }: ChaosOptions): readonly NemesisName[] {
  const recordable = nemesis.filter((name) => ![...diskNames, ...memberNames].includes(name));
  if (record === undefined || recordable.length === nemesis.length) return nemesis;
  if (nemesis === nemesisNames) return recordable;
  throw optionError(
    '--record',
    needsDisks(nemesis)
      ? '--record supports only in-memory nodes. Remove the disk faults from --nemesis.'
      : '--record does not support membership changes. Remove the member faults from --nemesis.',
  );
}

function needsDisks(nemesis: readonly NemesisName[]): boolean {
  return nemesis.some((name) => diskNames.includes(name));
}

/** How long the clients keep running after the last fault, so that delayed errors are observed. */
const quietPeriodMs = 500;

/** The number of history events between updates of the progress bar. */
const eventsPerUpdate = 64;

/**
 * Runs the clients and the nemesis for the configured time, and then restarts any stopped nodes.
 * Resolves to the history and to `bands`, the time span of each fault that was injected.
 */
async function record(
  cluster: Cluster,
  flags: Flags,
  { stderr, signal }: Terminal,
  output: HistoryFile | undefined,
) {
  const { seed } = cluster.options;
  await cluster.waitForLeader({ signal, timeoutMs: clusterTimeoutMs });
  const events: HistoryEvent[] = [];
  const faultEvents: RecordedEvent[] = [];
  // If the nemesis fails, stop the clients too.
  const failed = new AbortController();
  const either = AbortSignal.any([signal, failed.signal]);
  const stores = await openClients(cluster, flags.clients);
  const startMs = systemClock.nowMs();
  const durationMs = flags.seconds * 1_000;
  using progress = createProgress(stderr);
  const changes = new MembershipChanges(cluster);
  const nemesis = new Nemesis({
    target: faultTarget(cluster, changes),
    clock: systemClock,
    plan: drawPlan({ seed, names: flags.nemesis, durationMs, size: flags.nodes }),
    prng: new Prng(seed).fork('nemesis'),
    onFault: (updates) => {
      const event = faultEvent(updates, systemClock.nowMs());
      if (event !== undefined) faultEvents.push(event);
    },
  });
  const recorder = new HistoryRecorder({
    stores,
    workload: flags.workload,
    seed,
    clock: systemClock,
    endMs: startMs + durationMs + quietPeriodMs,
    signal: either,
    onEvent: (event) => {
      events.push(event);
      output?.write(event);
      if (events.length % eventsPerUpdate !== 0) return;
      const done = (systemClock.nowMs() - startMs) / (durationMs + quietPeriodMs);
      progress.update(done, `${events.length} events  ${nemesis.activeFaults.join('; ')}`);
    },
  });
  try {
    const injecting = nemesis.run(either).catch((error: unknown) => {
      failed.abort(error);
      throw error;
    });
    const working = async (): Promise<void> => {
      await Promise.all([injecting, recorder.run()]);
      await restartStopped(cluster, cluster.nodes);
      await cluster.waitForLeader({ signal, timeoutMs: clusterTimeoutMs });
      await recorder.finish();
    };
    await Promise.all([recorder.observe(), working()]);
  } finally {
    await Promise.all(stores.map((store) => store.close()));
  }
  const bands = nemesis.completed.map(({ name, atMs, untilMs }) => {
    return { name, at: recorder.nanoseconds(atMs), until: recorder.nanoseconds(untilMs) };
  });
  return { events, bands, faultEvents, recorder, missed: nemesis.missed, changes: changes.done };
}

/** Opens independent clients, each with its own session, as if they ran on separate threads. */
function openClients(cluster: Cluster, count: number): Promise<Client[]> {
  return Promise.all(Array.from({ length: count }, async () => openClient(await cluster.port())));
}

/**
 * Summarizes a run, as in `12,345 ok, 67 fail, 8 info; 9 faults, 1 more skipped (no node
 * matched)`. As in Jepsen, `info` counts the calls whose outcome is unknown.
 */
function summary(
  events: readonly HistoryEvent[],
  bands: readonly Band[],
  { missed, changes }: { readonly missed: number; readonly changes: number },
): string {
  const count = (type: HistoryEvent['type']): number =>
    events.filter((event) => event.type === type).length;
  const outcomes = (['ok', 'fail', 'info'] as const).map((type) => `${count(type)} ${type}`);
  const skipped = missed === 0 ? '' : `, ${missed} more skipped (no node matched)`;
  const settledCount = events.filter(({ isSettled }) => isSettled).length;
  const settled =
    settledCount === 0 ? '' : `; ${counted(settledCount, 'unknown outcome')} resolved later`;
  const changed = changes === 0 ? '' : `; ${counted(changes, 'membership change')} completed`;
  return `${outcomes.join(', ')}; ${counted(bands.length, 'fault')}${skipped}${settled}${changed}`;
}
