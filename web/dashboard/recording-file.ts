/** Films in files: one that was saved by this page, or JSON. */

import type { PageData } from '../../src/lab/recording/live.js';
import type { Film, Shot } from '../../src/lab/recording/recording.js';

/** The page before anything was shown on it. */
const blank = document.documentElement.cloneNode(true) as HTMLElement;

/** Saves the page itself with a film in it. The file needs no server and no network. */
export function saveFilm(film: Film): void {
  const copy = blank.cloneNode(true) as HTMLElement;
  const place = copy.querySelector('#data');
  const content: PageData = { film, isLive: false };
  // Nothing in the film may end its element.
  if (place) place.textContent = JSON.stringify(content).replace(/</g, '\\u003c');
  const title = copy.querySelector('title');
  if (title) title.textContent = film.title;
  const text = `<!doctype html>\n${copy.outerHTML}\n`;
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], { type: 'text/html' }));
  const name = film.title.replace(/[^\p{L}\p{N}]+/gu, '-').replace(/^-|-$/g, '');
  link.download = `${name || 'film'}.html`;
  link.click();
  URL.revokeObjectURL(link.href);
}

/** The film in a file. Rejects with a sentence if there is none. */
export async function readFilm(file: File): Promise<Film> {
  const text = await file.text();
  const isPage = text.trimStart().startsWith('<');
  const json = isPage
    ? new DOMParser().parseFromString(text, 'text/html').querySelector('#data')?.textContent
    : text;
  try {
    const found = JSON.parse(json ?? '') as Partial<PageData> & Partial<Film>;
    const film = found.film ?? found;
    if (isFilm(film)) return film as Film;
  } catch {
    // Told below.
  }
  throw new Error(`${file.name} is not a film of a cluster.`);
}

/** Checks the outline of a film, not each field. May throw if it is something else. */
function isFilm({ title, nodes = [], shots }: Partial<Film>): boolean {
  const hasNames = nodes.length > 0 && [title, ...nodes].every((name) => typeof name === 'string');
  return hasNames && Array.isArray(nodes) && Array.isArray(shots) && shots.every(isShot);
}

function isShot(shot: Shot): boolean {
  if (!Number.isFinite(shot.at)) return false;
  if (shot.kind === 'log') return Array.isArray(shot.entries);
  return shot.kind === 'fault' || shot.kind === 'traffic' ? Array.isArray(shot.links) : true;
}
