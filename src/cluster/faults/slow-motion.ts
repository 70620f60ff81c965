/**
 * Implements `Cluster.slowMotion`, which makes messages between nodes slow enough to watch.
 *
 * It delays every message by `hopMs` and slows the cluster's shared clock in proportion. Measured
 * on that clock, the delay stays well within the election timeout, so the nodes behave normally and
 * the leader keeps its role.
 */
import type { SharedClock } from '../../actor/shared-clock.ts';
import { decimal, type OptionTable } from '../../base/options/options.ts';
import type { Installed } from '../../network/installed.ts';
import type { Installer } from '../../network/installer.ts';
import type { ResolvedOptions } from '../options.ts';

/** The options of `cluster.slowMotion`. */
export interface SlowMotionOptions {
  /**
   * How long each message between two nodes takes while the cluster is in slow motion, in ms. From
   * 0 to 60,000.
   */
  readonly hopMs: number;
}

export const slowMotionOptions: OptionTable<SlowMotionOptions> = {
  hopMs: decimal({ min: 0, max: 60_000 }),
};

export class SlowMotion {
  readonly #network: Pick<Installer, 'install'>;
  readonly #clock: SharedClock;
  /**
   * The longest that one hop may take on the cluster's clock. A leader steps down after an election
   * timeout without contact with a majority, and within that time a heartbeat must be sent, arrive
   * and be acknowledged.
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

  /** The delay per message in real milliseconds, or 0 if slow motion is off. */
  get hopMs(): number {
    return this.#hopMs;
  }

  set hopMs(hopMs: number) {
    const slowness = 1 + hopMs / this.#hopMsMax;
    // While the delay is changing, the clock runs at the slower of the old and new speeds.
    if (slowness > this.#clock.slowness) this.#clock.slowDown(slowness);
    this.#hopMs = hopMs;
    this.reinstall();
    if (slowness < this.#clock.slowness) this.#clock.slowDown(slowness);
  }

  /**
   * Installs the delay rule again, for example after `heal` has removed all rules. Messages delayed
   * by the previous rule are delivered immediately.
   */
  reinstall(): void {
    const before = this.#delay;
    const effect = { kind: 'delay', delay: this.#hopMs } as const;
    this.#delay = this.#hopMs === 0 ? undefined : this.#network.install({ effect });
    before?.release();
  }
}
