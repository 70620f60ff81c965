/**
 * Slow motion: messages between nodes take long enough to be seen, and the clock of the cluster
 * runs slower by the same factor. So for the nodes hardly anything has changed, and the leader
 * stays.
 */
import type { SharedClock } from '../../actor/shared-clock.js';
import { decimal, type OptionTable } from '../../base/options/options.js';
import type { Installed } from '../../network/installed.js';
import type { Installer } from '../../network/installer.js';
import type { ResolvedOptions } from '../options.js';

/** How slow the cluster runs. */
export interface SlowMotionOptions {
  /** How long a message needs from node to node. Ms from 0 to 60,000. */
  readonly hopMs: number;
}

export const slowMotionOptions: OptionTable<SlowMotionOptions> = {
  hopMs: decimal({ min: 0, max: 60_000 }),
};

export class SlowMotion {
  readonly #network: Pick<Installer, 'install'>;
  readonly #clock: SharedClock;
  /**
   * What a hop may take by the clock of the cluster. A leader resigns if it hears no majority for
   * an election timeout. Meanwhile a heartbeat has to begin, to go there and to come back.
   */
  readonly #hopMsMax: number;
  #delay: Installed | undefined;
  #hopMs = 0;

  constructor(
    network: Pick<Installer, 'install'>,
    clock: SharedClock,
    { electionTimeout, heartbeatMs }: ResolvedOptions,
  ) {
    this.#network = network;
    this.#clock = clock;
    this.#hopMsMax = (electionTimeout.minMs - heartbeatMs) / 3;
  }

  /** 0: real time. */
  get hopMs(): number {
    return this.#hopMs;
  }

  set hopMs(hopMs: number) {
    const slowness = 1 + hopMs / this.#hopMsMax;
    // While the delay changes, the clock has the slower of both paces.
    if (slowness > this.#clock.slowness) this.#clock.slowDown(slowness);
    this.#hopMs = hopMs;
    this.renew();
    if (slowness < this.#clock.slowness) this.#clock.slowDown(slowness);
  }

  /** Delays messages again after all rules were taken away. What is on its way arrives at once. */
  renew(): void {
    const before = this.#delay;
    const effect = { kind: 'delay', delay: this.#hopMs } as const;
    this.#delay = this.#hopMs === 0 ? undefined : this.#network.install({ effect });
    before?.release();
  }
}
