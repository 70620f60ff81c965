/**
 * The dialog in which a user of the web dashboard's store view edits a key's value and expiry.
 *
 * The server supplies the text, and parses it again on saving. The dialog sends back the revision
 * that it loaded, so that the server can detect a conflict. After any error, the dialog stays open
 * and keeps the user's text.
 */
import type { Draft, EditedKey } from '../../../src/lab/recording/store-view.ts';
import { durationText } from '../../../src/lab/recording/times.ts';
import { element, setText } from '../elements.ts';
import { escapeInvisible } from './figures.ts';
import type { StoreContext } from './panel.ts';

export class KeyEditor {
  readonly #context: StoreContext;
  readonly #dialog = element<HTMLDialogElement>('editor');
  readonly #value = element<HTMLTextAreaElement>('editor-value');
  readonly #expiry = element<HTMLSelectElement>('editor-expiry');
  readonly #seconds = element<HTMLInputElement>('editor-seconds');
  readonly #problem = element('editor-problem');
  /** The key and revision in the dialog, or `undefined` while it is closed. */
  #opened: { readonly key: string; readonly revision: number } | undefined;
  #requestId = 0;

  constructor(context: StoreContext) {
    this.#context = context;
    element('editor-form').addEventListener('submit', (event) => {
      event.preventDefault();
      void this.#save();
    });
    element('editor-reload').addEventListener('click', () => {
      if (this.#opened) void this.open(this.#opened.key);
    });
    element('editor-close').addEventListener('click', () => this.#dialog.close());
    this.#dialog.addEventListener('close', () => {
      // The event is delivered asynchronously, so the dialog may already show another key.
      if (!this.#dialog.open) this.#opened = undefined;
    });
    this.#expiry.addEventListener('change', () => this.#showSeconds());
  }

  /** Loads the key's current value into the dialog, and opens the dialog if it is closed. */
  async open(key: string): Promise<void> {
    this.#requestId += 1;
    const [requestId, wasOpen] = [this.#requestId, this.#dialog.open];
    const response = await this.#context.sendQuery('edit', { key });
    if (requestId !== this.#requestId || wasOpen !== this.#dialog.open) return;
    if (response.isDone) this.#show(key, response.answer);
    else this.#report(response.text);
  }

  #show(key: string, edited: EditedKey): void {
    const { draft, revision } = edited;
    this.#opened = { key, revision };
    setText(element('editor-name'), escapeInvisible(key));
    setText(element('editor-type'), `Value (${draft.type})`);
    setText(element('editor-note'), noteOf(draft));
    setText(element('editor-keep'), keepText(edited));
    setText(this.#problem, '');
    this.#value.value = draft.text;
    // Without this, the cursor is at the end, and a long value opens at its last line.
    this.#value.setSelectionRange(0, 0);
    this.#value.readOnly = draft.form === 'read-only';
    for (const id of ['editor-deadline', 'editor-save']) element(id).hidden = this.#value.readOnly;
    this.#expiry.value = 'keep';
    this.#seconds.value = '';
    this.#showSeconds();
    this.#dialog.showModal();
  }

  #showSeconds(): void {
    // A disabled field is exempt from the form's validation.
    this.#seconds.disabled = this.#expiry.value !== 'after';
    element('editor-after').hidden = this.#seconds.disabled;
  }

  async #save(): Promise<void> {
    const opened = this.#opened;
    if (opened === undefined) return;
    const result = await this.#context.send({
      order: 'edit-key',
      ...opened,
      text: this.#value.value,
      isPermanent: this.#expiry.value === 'never',
      ...(this.#expiry.value === 'after' && { ttlMs: this.#seconds.valueAsNumber * 1_000 }),
    });
    if (result === undefined) return;
    const isStillOpen = opened === this.#opened;
    if (isStillOpen && result.isDone) this.#dialog.close();
    if (isStillOpen && !result.isDone) this.#report(result.text);
    else this.#context.showResult(result);
  }

  #report(text: string): void {
    if (this.#dialog.open) setText(this.#problem, text);
    else this.#context.showResult({ isDone: false, text });
  }
}

function noteOf(draft: Draft): string {
  if (draft.form === 'read-only') return `This value is read-only, because ${draft.reason}.`;
  if (draft.form === 'text') return 'The text is stored exactly as you type it, without quotes.';
  const tags = draft.text.includes('"$balsa"') ? ' "$balsa" marks a type that JSON lacks.' : '';
  return `Edit the value as JSON.${tags}`;
}

function keepText({ ttlMs, hasLease }: EditedKey): string {
  if (hasLease) return 'Unchanged (attached to a lease)';
  return `Unchanged (${ttlMs === undefined ? 'no TTL' : `${durationText(ttlMs)} left`})`;
}
