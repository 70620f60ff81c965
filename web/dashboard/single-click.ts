/**
 * Makes a double click on any of the web dashboard's buttons act once. The second click is dropped
 * whichever button it hits, because the first may have put another one under the pointer: the next
 * row of a list, or "Restart" in place of "Crash". Holding down Enter also acts once.
 */

/** A second tap within this time and distance of the first belongs to a double tap. */
const doubleTapMs = 400;
const doubleTapPixels = 24;

export function ignoreRepeatedClicks(): void {
  let lastTap: PointerEvent | undefined;
  let isDoubleTap = false;
  // Safari does not count taps in `detail`.
  const onPointerDown = (event: PointerEvent): void => {
    const before = lastTap;
    lastTap = event.pointerType === 'touch' ? event : undefined;
    isDoubleTap = before !== undefined && lastTap !== undefined && isNear(before, lastTap);
  };
  const onClick = (event: MouseEvent): void => {
    // The `detail` of a click from the keyboard is 0.
    if (event.detail > 1 || (event.detail === 1 && isDoubleTap)) drop(event);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.repeat && event.key === 'Enter') drop(event);
  };
  document.addEventListener('pointerdown', onPointerDown, { capture: true });
  document.addEventListener('click', onClick, { capture: true });
  document.addEventListener('keydown', onKeyDown, { capture: true });
}

function isNear(first: PointerEvent, second: PointerEvent): boolean {
  const pixels = Math.hypot(second.clientX - first.clientX, second.clientY - first.clientY);
  return second.timeStamp - first.timeStamp < doubleTapMs && pixels < doubleTapPixels;
}

function drop(event: Event): void {
  if (!(event.target as Element).closest('button, input[type="checkbox"]')) return;
  event.preventDefault();
  event.stopPropagation();
}
