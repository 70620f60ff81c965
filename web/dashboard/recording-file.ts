/** Recordings in files: one that was saved by this page, or JSON. */

import type { PageData } from '../../src/lab/recording/live.js';
import type { RecordedEvent, Recording } from '../../src/lab/recording/recording.js';

/** The data of a page, or a bare recording. Earlier releases saved `film` and `shots`. */
interface Saved extends Partial<Recording> {
  readonly recording?: Saved;
  readonly film?: Saved;
  readonly shots?: Recording['events'];
}

/** The page before anything was shown on it. */
const blank = document.documentElement.cloneNode(true) as HTMLElement;

/** Saves the page itself with a recording in it. The file needs no server and no network. */
export function saveRecording(recording: Recording): void {
  const copy = blank.cloneNode(true) as HTMLElement;
  const slot = copy.querySelector('#data');
  const content: PageData = { recording, isLive: false };
  // Nothing in the recording may end its element.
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

/** The recording in a file. Rejects with a sentence if there is none. */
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
    // Told below.
  }
  throw new Error(`${file.name} is not a recording of a cluster.`);
}

/** Checks the outline of a recording, not each field. May throw if it is something else. */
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
  if (event.kind === 'log') return Array.isArray(event.entries);
  return event.kind === 'fault' || event.kind === 'traffic' ? Array.isArray(event.links) : true;
}
