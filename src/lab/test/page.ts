/** Writes the page that replays a seed. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { Json } from '../check/json.js';
import { webPage } from '../check/page/web-page.js';
import type { PageData } from '../recording/live.js';
import type { Recording } from '../recording/recording.js';

/** Returns the absolute path. Throws the error of the file system. */
export function writePage(file: string, recording: Recording): string {
  const data: PageData = { recording, isLive: false };
  const html = webPage('dashboard', { title: recording.title, data: data as unknown as Json });
  const path = resolve(file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, html);
  return path;
}
