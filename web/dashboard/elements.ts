/**
 * Small DOM functions for the web dashboard, to look up, create and update elements. They insert
 * content only as text, never as HTML, because keys and values come from untrusted sources.
 */

export function element<Kind extends HTMLElement = HTMLElement>(id: string): Kind {
  return document.getElementById(id) as Kind;
}

/**
 * Sets an element's text, but only if it differs, because a screen reader announces every change.
 */
export function setText(where: HTMLElement, text: string): void {
  if (where.textContent !== text) where.textContent = text;
}

export function make<Name extends keyof HTMLElementTagNameMap>(
  name: Name,
  text = '',
  className = '',
): HTMLElementTagNameMap[Name] {
  const made = document.createElement(name);
  made.textContent = text;
  if (className !== '') made.className = className;
  return made;
}

export function makeButton(text: string, act: () => void): HTMLButtonElement {
  const button = make('button', text);
  button.type = 'button';
  button.addEventListener('click', act);
  return button;
}

/**
 * Handles the clicks on a button while it is not `aria-disabled`. That attribute suits a button
 * that is unavailable briefly, because with `disabled` it would lose the focus.
 */
export function onClick(id: string, act: () => void): void {
  element(id).addEventListener('click', () => {
    if (element(id).ariaDisabled !== 'true') act();
  });
}
