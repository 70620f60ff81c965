/**
 * The "Scripted scenarios" chapter of `balsa report`. It runs each example script in
 * `examples/chistributed` once, and tabulates whether its output was as expected. The scripts start
 * nodes, read and write keys, and partition the network. An appendix shows each script next to its
 * output.
 */
import { readFile } from 'node:fs/promises';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { seconds } from '../../base/format/figures.ts';
import { type Markup, markup } from '../../base/format/markup.ts';
import { packageFile } from '../../built-file.ts';
import type { CheckedRun } from '../chi/batch-run.ts';
import {
  type Chapter,
  type ExperimentContext,
  figureOf,
  prose,
  tableMarkup,
  verdictMarkup,
} from './chapter.ts';

/** Scripts spend most of their time waiting, so several can run concurrently. */
const parallel = 4;
const limitSeconds = 300;

export async function scripts(context: ExperimentContext): Promise<Chapter> {
  const { effort, seed, signal, reportProgress, origin } = context;
  const { findScripts, runBatch } = await import('../chi/batch-run.ts');
  const folder = fileURLToPath(packageFile('examples/chistributed'));
  const found = await findScripts(folder);
  const virtualTime = !effort.hasLiveScripts;
  const flags = { repeat: 1, parallel, timeout: limitSeconds, transcripts: undefined };
  let done = 0;
  reportProgress(0, 'scripts');
  const runs = await runBatch(found, { ...flags, seed, virtualTime }, signal, ({ script }) => {
    done += 1;
    reportProgress(done / found.length, `scripts: ${script.name}`);
  });
  signal.throwIfAborted();
  runs.sort((one, other) => (one.script.name < other.script.name ? -1 : 1));
  const passed = runs.filter(({ failure }) => failure === undefined).length;
  const texts = await Promise.all(runs.map(({ script }) => readFile(script.path, 'utf8')));
  const overview = tableMarkup({
    head: ['script', 'what it shows', 'elections', 'time', 'output'],
    rows: runs.map((run, at) => [
      markup`<a href="#${run.script.name}">${run.script.name}</a>`,
      partsOf(texts[at] ?? '').about,
      String(run.run?.elections ?? ''),
      seconds(run.durationMs / 1_000),
      run.failure === undefined
        ? verdictMarkup('good', 'as expected')
        : verdictMarkup('bad', 'not as expected'),
    ]),
  });
  const time = virtualTime ? ' --virtual-time' : '';
  const command = `balsa chi batch ${typedPath(folder)} --seed ${seed}${time}`;
  return {
    title: 'Scripted scenarios',
    figure: `${passed} of ${runs.length}`,
    sentence: 'scripts with reads, writes and network partitions printed the expected output.',
    hasPassed: passed === runs.length,
    body: markup`${prose(
      '`chistributed` is a simulator that a distributed systems course at the University of ' +
        'Chicago uses to test student projects. Its scripts start nodes, read and write keys, ' +
        'and partition the network. balsa can run these scripts, and includes the ones below. ' +
        'Their output must match the expected output exactly.',
    )}${figureOf(overview, origin, [command])}`,
    appendix: {
      title: 'Script transcripts',
      body: markup`${prose('The script is on the left, and its output is on the right.')}${runs.map(
        (run, at) => transcript(run, partsOf(texts[at] ?? '').commands),
      )}`,
    },
  };
}

/**
 * Returns the directory's path as a user would type it from the working directory, quoted if
 * necessary. In a project that has balsa installed, the path leads into `node_modules`.
 */
function typedPath(folder: string): string {
  const path = relative(process.cwd(), folder) || '.';
  return /^[\w@+./\\:-]+$/.test(path) ? path : `"${path}"`;
}

/** Splits a script into its leading comment, which describes it, and the commands that follow. */
function partsOf(text: string): { readonly about: string; readonly commands: string } {
  const [comment = ''] = /^(?:#.*\n)*/.exec(text) ?? [];
  const about = comment.replaceAll(/^# ?/gm, '').replaceAll('\n', ' ').trim();
  return { about, commands: text.slice(comment.length).trim() };
}

function transcript({ script, run, failure }: CheckedRun, commands: string): Markup {
  const problem = failure === undefined ? '' : markup`<p class="bad">✗ ${failure}</p>\n`;
  return markup`<h3 id="${script.name}">${script.name}</h3>
${problem}<div class="transcript"><pre>${commands}</pre>
<pre>${run?.stdout.trim() ?? ''}</pre></div>
`;
}
