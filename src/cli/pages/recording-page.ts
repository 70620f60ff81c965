/** Writes the page of a recording: one file to open, or to send to a friend. */

import { optional, text } from '../../base/options/options.js';
import { type Setting, setting } from '../../base/options/setting.js';
import type { Json } from '../../lab/check/json.js';
import { webPage } from '../../lab/check/page/web-page.js';
import type { PageData } from '../../lab/recording/live.js';
import type { Recording } from '../../lab/recording/recording.js';
import { writeOutput } from '../output-file.js';

export const pageSetting: Setting<string | undefined> = setting(
  'write a page that shows the cluster in a browser',
  optional(text('a file')),
);

/** Rejects with `RAFT_INVALID_OPTION` if the page cannot be written. */
export async function writeRecording(file: string, recording: Recording): Promise<void> {
  const data: PageData = { recording, isLive: false };
  const content = { title: recording.title, data: data as unknown as Json };
  await writeOutput('--html', file, webPage('dashboard', content));
}
