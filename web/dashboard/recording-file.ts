/**
 * Saves and opens cluster recordings in the web dashboard. A recording is saved as a copy of the
 * page with the events embedded, and can be opened from such a page or from plain JSON.
 */

import type { PageData } from '../../src/lab/recording/live.ts';
import type { RecordedEvent, Recording } from '../../src/lab/recording/recording.ts';

/**
 * The JSON in a saved file: either a page's data or a bare recording. Earlier releases used the
 * names `film` and `shots` for `recording` and `events`.
 */
interface Saved extends Partial<Recording> {
  readonly recording?: Saved;
  readonly film?: Saved;
  readonly shots?: Recording['events'];
}

/** A copy of the page before anything was rendered into it. */
const blank = document.documentElement.cloneNode(true) as HTMLElement;

/** Downloads the page with `recording` embedded in it. The file needs no server or network. */
export function saveRecording(recording: Recording): void {
  const copy = blank.cloneNode(true) as HTMLElement;
  const slot = copy.querySelector('#data');
  const content: PageData = { recording, isLive: false };
  // Escape `<`, so that nothing in the recording can close the enclosing element.
  if (slot) slot.textContent = JSON.stringify(content).replace(/</g, '\\u003c');
  const title = copy.querySelector('title');
  if (title) title.textContent = recording.title;
  const text = `<!doctype html>\n${copy.outerHTML}\n`;
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], { type: 'text/html' }));
  const name = recording.title.replace(/[^\p{L}\p{N}]+/gu, '-').replace(/^-|-$/g, '');
  link.download = `${name || 'recording'}.html`;
  link.click();
  URL.revokeObjectURL(link.href);
}

/**
 * Reads the recording in a saved page or JSON file. Rejects with a message for the user if it has
 * none.
 */
export async function readRecording(file: File): Promise<Recording> {
  const text = await file.text();
  const isPage = text.trimStart().startsWith('<');
  const json = isPage
    ? new DOMParser().parseFromString(text, 'text/html').querySelector('#data')?.textContent
    : text;
  try {
    const found = JSON.parse(json ?? '') as Saved;
    const { shots, events = shots, ...rest } = found.recording ?? found.film ?? found;
    const recording = { ...rest, events: events as Recording['events'] };
    if (isRecording(recording)) return recording as Recording;
  } catch {
    // The error is reported below.
  }
  throw new Error(`${file.name} is not a cluster recording.`);
}

/** Checks the overall shape of a recording, but not every field. May throw on malformed input. */
function isRecording({ title, nodes = [], events }: Partial<Recording>): boolean {
  const hasNames = nodes.length > 0 && [title, ...nodes].every((name) => typeof name === 'string');
  return hasNames && Array.isArray(nodes) && Array.isArray(events) && events.every(isEvent);
}

function isEvent(event: RecordedEvent): boolean {
  if (!Number.isFinite(event.at)) return false;
  if (event.kind === 'members') {
    const { nodes, voters, outgoing = [], learners } = event;
    return [nodes, voters, outgoing, learners].every(Array.isArray);
  }
  if (event.kind === 'write') return typeof event.text === 'string' && event.entry !== undefined;
  if (event.kind === 'log') return Array.isArray(event.entries);
  return event.kind === 'fault' || event.kind === 'traffic' ? Array.isArray(event.links) : true;
}
