/** Somebody who watches a film and waits for something to be seen. */
import type { Shot } from '../../../src/lab/recording/recording.js';
import { Projector, type Scene } from '../../../src/lab/recording/scene.js';

export class Viewer {
  readonly #projector = new Projector();
  #onShots: () => void = () => {};

  get shots(): readonly Shot[] {
    return this.#projector.shots;
  }

  readonly watch = (shots: readonly Shot[]): void => {
    this.#projector.add(shots);
    this.#onShots();
  };

  /** Resolves to the first shot like this, even if no scene shows it any longer. */
  async finds<Kind extends Shot['kind']>(
    kind: Kind,
    isWanted: (shot: Shot & { kind: Kind }) => boolean,
  ): Promise<Shot & { kind: Kind }> {
    const isOfKind = (shot: Shot): shot is Shot & { kind: Kind } => shot.kind === kind;
    for (;;) {
      const found = this.shots.filter(isOfKind).find(isWanted);
      if (found !== undefined) return found;
      await new Promise<void>((resolve) => (this.#onShots = resolve));
    }
  }

  /** Resolves to the last scene once it is like this. */
  async sees(isSeen: (scene: Scene) => boolean): Promise<Scene> {
    for (;;) {
      const scene = this.#projector.sceneAt(this.#projector.endsAt);
      if (isSeen(scene)) return scene;
      await new Promise<void>((resolve) => (this.#onShots = resolve));
    }
  }
}
