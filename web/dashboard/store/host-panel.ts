/**
 * The overview panel in the web dashboard's store view. Its three tables show the processes that
 * share the store, past host failovers ("takeovers"), and how full the store is. The host is the
 * process that runs the nodes, and the other application processes ("guests") are its clients.
 */
import type {
  Host,
  Overview,
  ProcessRow,
  SpaceRow,
  TakeoverRow,
} from '../../../src/lab/recording/store-view.ts';
import { clockText, durationText } from '../../../src/lab/recording/times.ts';
import { counted } from '../../shared/words.ts';
import { element, setText } from '../elements.ts';
import { bytesText, countText, escapeInvisible } from './figures.ts';
import { type Cell, Table } from './table.ts';

const resources = { bytes: 'Data', keys: 'Keys', memory: 'Memory', disk: 'Disk' } as const;

export class HostPanel {
  readonly #processes = new Table<ProcessRow>('processes', [
    { head: 'PID', of: ({ pid }) => String(pid ?? '–') },
    {
      head: 'Name',
      kind: 'wide',
      of: ({ name }) => escapeInvisible(name ?? 'unknown'),
    },
    { head: 'Role', of: ({ role }) => (role === 'guest' ? 'client' : role) },
    { head: 'Since', of: ({ since }) => (since === undefined ? '' : clockText(since)) },
  ]);

  readonly #takeovers = new Table<TakeoverRow>('takeovers', [
    { head: 'Time', of: ({ host }) => clockText(host.since) },
    { head: 'Cause', of: causeOf },
    { head: 'Downtime', kind: 'number', of: downtimeText },
    { head: 'New host', kind: 'wide', of: ({ host }) => hostText(host) },
    { head: 'Previous host', kind: 'wide', of: ({ before }) => hostText(before) },
  ]);

  readonly #space = new Table<SpaceRow>('space', [
    { head: 'Resource', of: resourceText },
    { head: 'Usage bar', kind: 'bar', of: ({ ratio }) => ({ share: ratio }) },
    { head: 'Usage', kind: 'number', of: ({ ratio }) => percentText(ratio) },
    { head: 'Used', kind: 'number', of: (row) => amountText(row, row.used) },
    { head: 'Limit', kind: 'number', of: (row) => amountText(row, row.max) },
  ]);

  /**
   * Renders the overview, and returns the panel's footnote, which is always empty. If there is no
   * host, the previous rows remain and are styled as stale.
   */
  show({ problem, processes, takeovers, space, rssBytes }: Overview): string {
    element('store-overview').classList.toggle('stale', problem !== undefined);
    setText(element('store-headline'), problem ?? headlineOf(processes, space));
    if (problem !== undefined) return '';
    this.#processes.show(processes, ({ pid }, at) => String(pid ?? -at));
    this.#takeovers.show(takeovers, ({ host: { pid, since } }) => `${pid} ${since}`);
    element('crash-note').hidden = !takeovers.some(({ cause }) => cause === 'crash');
    element('no-takeover').hidden = takeovers.length > 0;
    this.#space.show(space, ({ resource }) => resource);
    const resident =
      rssBytes === undefined ? '' : ` The host process uses ${bytesText(rssBytes)} of memory.`;
    setText(element('space-note'), `At 100%, writes that add data are rejected.${resident}`);
    return '';
  }
}

function headlineOf(processes: readonly ProcessRow[], space: readonly SpaceRow[]): string {
  const programs = processes.filter(({ role }) => role === 'host' || role === 'guest').length;
  const others = programs > 1 ? `, shared by ${countText(programs)} processes` : '';
  const full = space.find(({ ratio }) => ratio >= 1);
  const keys = space.find(({ resource }) => resource === 'keys')?.used ?? 0;
  const state = full
    ? ` The store is full (${resources[full.resource].toLowerCase()} limit reached).`
    : '';
  return `${counted(keys, 'key')} in the store${others}.${state}`;
}

function hostText(host: Host | undefined): string {
  return host ? `${host.pid} ${escapeInvisible(host.name)}` : 'unknown';
}

function causeOf({ cause }: TakeoverRow): Cell {
  return cause === 'deployment' ? cause : { warning: cause };
}

function downtimeText({ downtimeMs }: TakeoverRow): string {
  if (downtimeMs === undefined) return 'unknown';
  return durationText(downtimeMs);
}

/**
 * Names a resource. Memory and disk are per node, whereas data and keys are the same on all nodes.
 */
function resourceText({ resource, node }: SpaceRow): string {
  const isOfNode = resource === 'memory' || resource === 'disk';
  return isOfNode ? `${resources[resource]} (${node})` : resources[resource];
}

function amountText({ resource }: SpaceRow, amount: number): string {
  return resource === 'keys' ? countText(amount) : bytesText(amount);
}

/** Formats a ratio as a percentage, rounded down so that 100% always means full. */
function percentText(ratio: number): string {
  return ratio > 0 && ratio < 0.01 ? '< 1%' : `${Math.floor(100 * ratio)}%`;
}
