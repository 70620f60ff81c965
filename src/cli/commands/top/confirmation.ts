/** Asks before a fault in the cluster of a program, which one stray key must not stop. */
import { confirmationFor } from '../../../lab/recording/consequence.js';
import type { Order } from '../../../lab/recording/live.js';
import type { Scene } from '../../../lab/recording/scene.js';

export class Confirmation {
  /** The question. `undefined` while none is open. */
  line: string | undefined;
  #order: Order | undefined;

  /** Returns the order if it needs no question. */
  ask(order: Order, scene: Scene): Order | undefined {
    this.line = confirmationFor([order], scene);
    this.#order = order;
    return this.line === undefined ? order : undefined;
  }

  /** Ends the question. Returns its order after a yes. */
  press(key: string): Order | undefined {
    this.line = undefined;
    return key === 'y' ? this.#order : undefined;
  }
}
