/**
 * The web dashboard's membership panel. It lists the voters and learners, and has buttons to add,
 * promote, replace and remove nodes. Each button sends an `Order`, a command to the live cluster's
 * server.
 */

import type { Order, OrderResult } from '../../src/lab/recording/live.ts';
import { jointExplained, membershipStatusOf } from '../../src/lab/recording/members.ts';
import type { MembersEvent } from '../../src/lab/recording/recording.ts';
import { majorityOf } from '../../src/raft/quorum.ts';
import { element, make, onClick, setText } from './elements.ts';
import type { Choice } from './ring.ts';

const verbs = { promote: 'Promote', replace: 'Replace', remove: 'Remove' } as const;
type NodeChange = keyof typeof verbs;

interface Orders {
  /** Sends a command, and shows `doing` in the status line while it runs. */
  readonly send: (order: Order, doing: string) => Promise<OrderResult>;
  /** Asks the user for confirmation if the command needs it, and returns whether to go ahead. */
  readonly isConfirmed: (order: Order) => boolean;
}

export class MemberPanel {
  /** Whether removing a node deletes files, in which case the user must confirm it. */
  hasDisks = false;
  #members: MembersEvent | undefined;
  /** The selected node, or `undefined` while a link is selected. */
  #node: string | undefined;
  readonly #orders: Orders;

  constructor(orders: Orders) {
    this.#orders = orders;
    onClick('add', () => {
      void this.#order({ order: 'add' }, 'Adding a node…');
    });
    onClick('add-learner', () => {
      void this.#order({ order: 'add', isLearner: true }, 'Adding a learner…');
    });
    for (const order of Object.keys(verbs) as NodeChange[]) {
      onClick(order, () => this.#change(order));
    }
  }

  choose(choice: Choice): void {
    this.#node = choice.length === 1 ? choice[0] : undefined;
    this.#showButtons();
  }

  show(members: MembersEvent): void {
    this.#members = members;
    const { voters, outgoing, learners } = members;
    const lines =
      outgoing === undefined
        ? [lineOf('Voters', voters, members)]
        : [lineOf('Old voters', outgoing, members), lineOf('New voters', voters, members)];
    if (learners.length > 0) lines.push(lineOf('Learners', learners, members));
    const view = element('members');
    view.replaceChildren(...lines);
    view.classList.toggle('joint', outgoing !== undefined);
    view.title = outgoing === undefined ? '' : jointExplained;
    this.#showButtons();
  }

  #showButtons(): void {
    const [node, members] = [this.#node, this.#members];
    for (const [order, verb] of Object.entries(verbs)) {
      element(order).hidden = node === undefined;
      setText(element(order), `${verb} ${node}`);
    }
    element('promote').hidden = !(
      node &&
      members &&
      membershipStatusOf(node, members) === 'learner'
    );
  }

  #change(order: NodeChange): void {
    const node = this.#node;
    if (node === undefined) return;
    const question = `${verbs[order]} ${node}? Its data files will be deleted, and it cannot rejoin the cluster.`;
    if (this.hasDisks && order !== 'promote' && !confirm(question)) return;
    void this.#order({ order, node }, `${verbs[order].slice(0, -1)}ing ${node}…`);
  }

  /**
   * Sends a command, and disables the buttons until it has ended. A cluster accepts one membership
   * change at a time, and the buttons move on to another node when the selected one is removed.
   */
  async #order(order: Order, doing: string): Promise<void> {
    if (!this.#orders.isConfirmed(order)) return;
    const buttons = element('member-orders').querySelectorAll('button');
    for (const button of buttons) button.ariaDisabled = 'true';
    await this.#orders.send(order, doing);
    for (const button of buttons) button.ariaDisabled = null;
  }
}

function lineOf(title: string, names: readonly string[], members: MembersEvent): HTMLElement {
  const line = make('li');
  line.append(make('b', title));
  for (const name of names) {
    const chip = make('span', name, 'chip');
    chip.dataset['standing'] = membershipStatusOf(name, members);
    line.append(' ', chip);
  }
  if (names !== members.learners) {
    line.append(' ', make('span', `quorum: ${majorityOf(names.length)}`, 'note'));
  }
  return line;
}
