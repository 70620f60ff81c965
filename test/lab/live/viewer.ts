/**
 * Provides a subscriber to the dashboard's recording that can wait for a matching event or scene
 * (the cluster's state at one moment).
 */
import type { RecordedEvent } from '../../../src/lab/recording/recording.ts';
import { Projector, type Scene } from '../../../src/lab/recording/scene.ts';

export class Viewer {
  readonly #projector = new Projector();
  #onEvents: () => void = () => {};

  get events(): readonly RecordedEvent[] {
    return this.#projector.events;
  }

  readonly watch = (events: readonly RecordedEvent[]): void => {
    this.#projector.add(events);
    this.#onEvents();
  };

  /** Resolves to the first matching event, even if the current scene no longer shows it. */
  async finds<Kind extends RecordedEvent['kind']>(
    kind: Kind,
    isWanted: (event: RecordedEvent & { kind: Kind }) => boolean,
  ): Promise<RecordedEvent & { kind: Kind }> {
    const isOfKind = (event: RecordedEvent): event is RecordedEvent & { kind: Kind } =>
      event.kind === kind;
    for (;;) {
      const found = this.events.filter(isOfKind).find(isWanted);
      if (found !== undefined) return found;
      await new Promise<void>((resolve) => (this.#onEvents = resolve));
    }
  }

  /** Resolves to the latest scene as soon as it matches. */
  async sees(isSeen: (scene: Scene) => boolean): Promise<Scene> {
    for (;;) {
      const scene = this.#projector.sceneAt(this.#projector.endsAt);
      if (isSeen(scene)) return scene;
      await new Promise<void>((resolve) => (this.#onEvents = resolve));
    }
  }
}
