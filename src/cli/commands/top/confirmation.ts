/**
 * The yes/no prompt that `balsa top` shows before it injects a fault into an application's cluster,
 * so that a stray key press cannot take that cluster down.
 *
 * An `Order` is the requested action, such as crashing a node. A `Scene` is the current state of
 * the cluster, from which the wording of the prompt is derived.
 */
import { confirmationFor } from '../../../lab/recording/fault-confirmation.js';
import type { Order } from '../../../lab/recording/live.js';
import type { Scene } from '../../../lab/recording/scene.js';

export class Confirmation {
  /** The text of the prompt, or `undefined` if none is open. */
  line: string | undefined;
  #order: Order | undefined;

  /** Opens a prompt for the order, or returns the order immediately if it needs no confirmation. */
  ask(order: Order, scene: Scene): Order | undefined {
    this.line = confirmationFor([order], scene);
    this.#order = order;
    return this.line === undefined ? order : undefined;
  }

  /** Closes the prompt. Returns the pending order if the key is `y`, and otherwise `undefined`. */
  press(key: string): Order | undefined {
    this.line = undefined;
    return key === 'y' ? this.#order : undefined;
  }
}
