/**
 * The line below the logs in the web dashboard that follows the latest console write through its
 * steps: appended, replicated, committed and applied.
 */
import type { Scene } from '../../src/lab/recording/scene.ts';
import { writeSteps } from '../../src/lab/recording/write-progress.ts';
import { element, make, setText } from './elements.ts';
import { escapeInvisible } from './store/figures.ts';

export function showWrite(scene: Scene): void {
  const steps = writeSteps(scene);
  const list = element('write-steps');
  element('write').hidden = scene.write === undefined;
  setText(element('write-name'), scene.write ? escapeInvisible(scene.write.text) : '');
  if (list.childElementCount !== steps.length) list.replaceChildren(...steps.map(() => make('li')));
  for (const [number, { text, isDone }] of steps.entries()) {
    const item = list.children[number] as HTMLElement;
    setText(item, text);
    item.classList.toggle('done', isDone);
  }
}
