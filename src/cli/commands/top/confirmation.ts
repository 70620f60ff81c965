/**
 * The yes/no prompt that `balsa top` shows before it injects a fault into an application's cluster,
 * so that a stray key press cannot take that cluster down.
 *
 * An `Order` is the requested action, such as crashing a node. A `Scene` is the current state of
 * the cluster, from which the wording of the prompt is derived.
 */
import { confirmationFor } from '../../../lab/recording/fault-confirmation.ts';
import type { Order } from '../../../lab/recording/live.ts';
import type { Scene } from '../../../lab/recording/scene.ts';

const changedNotice = 'Nothing was done, because the cluster has changed.';

export class Confirmation {
  /** The text of the prompt, or `undefined` if none is open. */
  line: string | undefined;
  /** The prompt without its notice. It names the action, its target and its consequence. */
  #question: string | undefined;

  /** Opens a prompt for the order, or returns the order immediately if it needs no confirmation. */
  ask(order: Order, scene: Scene): Order | undefined {
    this.#question = confirmationFor([order], scene);
    this.line = this.#question;
    return this.line === undefined ? order : undefined;
  }

  /**
   * Handles the user's answer. `order` is what the hotkey means in the current `scene`, and is
   * returned if the key is `y` and the prompt still describes it. If the target or the consequence
   * has changed while the prompt was open, the user is asked again.
   */
  press(key: string, order: Order | undefined, scene: Scene): Order | undefined {
    this.line = undefined;
    if (key !== 'y' || this.#question === undefined) return undefined;
    const question = order && confirmationFor([order], scene);
    if (question === this.#question) return order;
    this.#question = question;
    this.line = `${changedNotice} ${question ?? 'Press any key.'}`;
    return undefined;
  }
}
