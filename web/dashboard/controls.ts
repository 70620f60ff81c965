/**
 * The web dashboard's fault controls for a live cluster. The panel describes the selected node or
 * link, offers buttons that inject faults there, and lists the active faults with a button to heal
 * each. Every click becomes an `Order`, a command that the page sends to the server.
 */

import { entriesText, leadersOf } from '../../src/lab/recording/headline.ts';
import type { Order } from '../../src/lab/recording/live.ts';
import { conditionOf } from '../../src/lab/recording/members.ts';
import type { MembersEvent, NodeEvent } from '../../src/lab/recording/recording.ts';
import type { Scene } from '../../src/lab/recording/scene.ts';
import { counted } from '../shared/words.ts';
import { element, make, makeButton, onClick, setText } from './elements.ts';
import type { Choice } from './ring.ts';
import { pair } from './ring-shape.ts';

export interface ControlListeners {
  readonly order: (order: Order) => void;
  readonly choose: (choice: Choice) => void;
  /** Crashes the leader in slow motion. */
  readonly watchElection: () => void;
}

export class ControlPanel {
  #choice: Choice = [''];
  #scene: Scene | undefined;
  #hasDisks = false;
  /** The list item of each active fault, by fault id. */
  readonly #faults = new Map<string, HTMLElement>();
  readonly #listeners: ControlListeners;

  constructor(listeners: ControlListeners) {
    this.#listeners = listeners;
    for (const [id, orderOf] of Object.entries(this.#orders())) {
      onClick(id, () => listeners.order(orderOf()));
    }
    onClick('watch-election', listeners.watchElection);
  }

  /** Resets the panel for a new recording. */
  open({ hasDisks }: { readonly hasDisks: boolean }): void {
    this.#hasDisks = hasDisks;
    this.#faults.clear();
    element('faults').replaceChildren();
  }

  /** Rebuilds the buttons that select the link from the selected node to each of these nodes. */
  arrange(nodes: readonly string[]): void {
    const peers = nodes.map((name) => {
      const button = makeButton(name, () => {
        this.#listeners.choose(pair(this.#choice[0], name));
        // The clicked button is now hidden, so move the focus.
        element('link-cut').focus();
      });
      button.dataset['peer'] = name;
      return button;
    });
    element('peers').replaceChildren(make('span', 'Select link to'), ...peers);
  }

  choose(choice: Choice): void {
    this.#choice = choice;
    const isLink = choice.length === 2;
    element('node-orders').hidden = isLink;
    element('peers').hidden = isLink || element('peers').querySelectorAll('button').length < 2;
    element('disk-orders').hidden = isLink || !this.#hasDisks;
    element('link-orders').hidden = !isLink;
    for (const button of element('peers').querySelectorAll('button')) {
      button.hidden = button.dataset['peer'] === choice[0];
    }
    if (this.#scene) this.show(this.#scene);
  }

  show(scene: Scene): void {
    this.#scene = scene;
    const [name, other] = this.#choice;
    const node = scene.nodes.get(name);
    const text =
      other === undefined ? nodeText(node, scene.members) : linkText(scene, [name, other]);
    setText(
      element('chosen-name'),
      other === undefined ? `Node ${name}` : `Link ${name} – ${other}`,
    );
    setText(element('chosen-text'), text);
    setText(element('crash'), node?.state === 'down' ? 'Restart' : 'Crash');
    setText(element('pause'), node?.state === 'paused' ? 'Resume' : 'Pause');
    for (const id of ['watch-election', 'crash-leader', 'isolate-leader']) {
      element(id).setAttribute('aria-disabled', String(leadersOf(scene.nodes).length === 0));
    }
    setText(element('clients'), scene.hasClients ? 'Stop clients' : 'Start clients');
    setText(element('clients-text'), scene.hasClients ? '3 clients running' : 'No clients running');
    this.#showFaults(scene);
  }

  /** Maps each button's element id to a function that builds its command. */
  #orders(): Readonly<Record<string, () => Order>> {
    const node = (): string => this.#choice[0];
    const stateOf = (): NodeEvent['state'] | undefined => this.#scene?.nodes.get(node())?.state;
    const leader = (): string => (this.#scene && leadersOf(this.#scene.nodes)[0]?.id) ?? '';
    const disk = (fault: Extract<Order, { order: 'disk' }>['fault']) => (): Order => {
      return { order: 'disk', node: node(), fault };
    };
    const link = (fault: Extract<Order, { order: 'link' }>['fault']) => (): Order => {
      return { order: 'link', between: [node(), this.#choice[1] ?? ''], fault };
    };
    return {
      crash: () => ({ order: stateOf() === 'down' ? 'restart' : 'crash', node: node() }),
      pause: () => ({ order: stateOf() === 'paused' ? 'resume' : 'pause', node: node() }),
      isolate: () => ({ order: 'isolate', node: node() }),
      lead: () => ({ order: 'lead', node: node() }),
      'disk-sound': disk('sound'),
      'disk-slow': disk('slow'),
      'disk-full': disk('full'),
      'disk-failing': disk('failing'),
      'link-cut': link('cut'),
      'link-slow': link('slow'),
      'link-lossy': link('lossy'),
      'crash-leader': () => ({ order: 'crash', node: leader() }),
      'isolate-leader': () => ({ order: 'isolate', node: leader() }),
      heal: () => ({ order: 'heal' }),
      clients: () => ({ order: 'load', isOn: !this.#scene?.hasClients }),
    };
  }

  /**
   * Updates the list of active faults. An item is kept while its text is unchanged, because its
   * button may have the focus.
   */
  #showFaults({ faults }: Scene): void {
    element('active-faults').hidden = faults.size === 0;
    setText(element('faults-name'), counted(faults.size, 'active fault'));
    for (const [fault, line] of this.#faults) {
      if (faults.get(fault)?.text === line.firstChild?.textContent) continue;
      line.remove();
      this.#faults.delete(fault);
    }
    for (const [fault, { text }] of faults) {
      if (this.#faults.has(fault)) continue;
      const line = make('li', text);
      const heal = makeButton('Heal', () => this.#listeners.order({ order: 'heal', fault }));
      heal.className = 'for-live for-orders';
      heal.setAttribute('aria-label', `Heal: ${text}`);
      line.append(heal);
      this.#faults.set(fault, line);
      element('faults').append(line);
    }
  }
}

function nodeText(node: NodeEvent | undefined, members: MembersEvent): string {
  if (node === undefined) return '';
  const { leaderId, id, state, lastLogIndex, failure } = node;
  const isFollowing = state === 'running' && leaderId !== null && leaderId !== id;
  const whom = isFollowing ? ` of ${leaderId}` : '';
  return failure ?? `${conditionOf(node, members)}${whom}, ${entriesText(lastLogIndex)}`;
}

function linkText({ traffic }: Scene, [a, b]: readonly [string, string]): string {
  const rateOf = (from: string, to: string): string => {
    const link = traffic.find((each) => each.from === from && each.to === to);
    return `${Math.round(link?.perSecond ?? 0).toLocaleString('en')}/s from ${from}`;
  };
  return `Messages: ${rateOf(a, b)}, ${rateOf(b, a)}`;
}
