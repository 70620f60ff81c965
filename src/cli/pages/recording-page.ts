/**
 * Implements the CLI's `--html` flag for cluster recordings. It writes the web dashboard and a
 * recording of a run as one self-contained HTML file, which can be played back offline or shared.
 */

import { optional, text } from '../../base/options/options.ts';
import { type Setting, setting } from '../../base/options/setting.ts';
import type { Json } from '../../lab/check/json.ts';
import { webPage } from '../../lab/check/page/web-page.ts';
import type { PageData } from '../../lab/recording/live.ts';
import type { Recording } from '../../lab/recording/recording.ts';
import { writeOutput } from '../output-file.ts';

export const pageSetting: Setting<string | undefined> = setting(
  'write a recording of the run to this HTML file, for viewing in a browser',
  optional(text('a file')),
);

/**
 * Writes the page to `file`. Only the owner can read a new file, because a recording names the keys
 * that were written. Rejects with `RAFT_INVALID_OPTION` if the file cannot be written.
 */
export async function writeRecording(file: string, recording: Recording): Promise<void> {
  const data: PageData = { recording, isLive: false };
  const content = { title: recording.title, data: data as unknown as Json };
  await writeOutput('--html', file, webPage('dashboard', content), { mode: 0o600 });
}
