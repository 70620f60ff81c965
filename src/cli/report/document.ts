/**
 * Assembles the output of `balsa report`, the command that tests and benchmarks balsa, into one
 * self-contained HTML page. Each `Chapter` holds the rendered results of one experiment.
 *
 * The page has a summary, a table of contents, the chapters, instructions for reproducing the
 * results, a glossary and the appendices. The `markup` template tag escapes interpolated text, and
 * inserts `Markup` values as they are.
 */

import { Markup, markup } from '../../base/format/markup.ts';
import { plotStyle } from '../../base/format/plot/plot-style.ts';
import { webFile } from '../../lab/check/page/web-page.ts';
import { type Chapter, prose, verdictMarkup } from './chapter.ts';

/** The report's front matter: when, where and how it was produced. */
export interface FrontMatter {
  /** The version of balsa. */
  readonly version: string;
  /** When the report was produced, in milliseconds since the Unix epoch. */
  readonly atMs: number;
  /** The command line that produced the report. */
  readonly command: string;
  /** A description of the machine and commit. */
  readonly origin: string;
}

export function documentOf(chapters: readonly Chapter[], front: FrontMatter): string {
  const { version, atMs, command, origin } = front;
  const date = new Intl.DateTimeFormat('en', { dateStyle: 'long' }).format(atMs);
  const style = webFile('report/page.css');
  const numbered = chapters.map((chapter, at) => ({ ...chapter, id: `chapter-${at + 1}` }));
  const appendices = chapters
    .flatMap(({ appendix }) => appendix ?? [])
    .map((appendix, at) => ({ ...appendix, id: `appendix-${at + 1}` }));
  const page = markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>balsa ${version}: test and benchmark report</title>
<style>${new Markup(style)}${new Markup(plotStyle)}</style>
</head>
<body>
<header>
<p class="kind">Generated on ${date}</p>
<h1>balsa ${version}, tested and measured</h1>
<p>balsa is a replicated store that runs a whole Raft cluster inside one process. This report shows
how it behaves under faults, and how fast it is. Unless noted otherwise, every figure was measured
for this report.</p>
</header>
<main>
<section id="summary">
<h2>Summary</h2>
<p class="verdict">${overall(chapters)}</p>
<dl>
${numbered.map(tile)}</dl>
</section>
<nav aria-labelledby="contents">
<h2 id="contents">Contents</h2>
<ol>
${numbered.map(entry)}<li><a href="#method">Reproducing the results</a></li>
</ol>
${appendices.length === 0 ? '' : markup`<p>Appendix</p>\n<ul>\n${appendices.map(entry)}</ul>\n`}\
</nav>
${numbered.map(
  ({ id, title, body }) => markup`<section class="chapter" id="${id}">
<h2>${title}</h2>
${body}</section>
`,
)}<section class="chapter" id="method">
<h2>Reproducing the results</h2>
${prose(`To reproduce this report, run \`${command}\`. It was measured on ${origin}.`)}\
${prose(
  "Each figure's caption gives the command that measures it. Timing depends on thread " +
    'scheduling and disks, so results vary between runs, except in virtual time. ' +
    'Compare medians, and take their ranges into account.',
)}${glossary}</section>
${appendices.map(
  ({ id, title, body }) => markup`<section class="appendix" id="${id}">
<h2>${title}</h2>
${body}</section>
`,
)}</main>
</body>
</html>
`;
  return String(page);
}

/** Renders one line of the table of contents. */
function entry({ id, title }: { readonly id: string; readonly title: string }): Markup {
  return markup`<li><a href="#${id}">${title}</a></li>\n`;
}

/**
 * Renders the verdict of the whole report. A chapter that found a violation of one of balsa's
 * guarantees takes precedence over one with an undecided check.
 */
function overall(chapters: readonly Chapter[]): Markup {
  const broken = chapters.filter(({ hasPassed }) => !hasPassed).map(({ title }) => title);
  const open = chapters.filter(({ isUndecided }) => isUndecided).map(({ title }) => title);
  if (broken.length === 0 && open.length > 0) {
    return verdictMarkup('open', `A check was inconclusive. See: ${open.join(', ')}.`);
  }
  if (broken.length === 0) return verdictMarkup('good', 'No guarantee was violated.');
  return verdictMarkup('bad', `A guarantee was violated. See: ${broken.join(', ')}.`);
}

/** Renders a chapter's box in the summary: its title, its headline number and one sentence. */
function tile({
  id,
  title,
  figure,
  sentence,
  hasPassed,
}: Chapter & { readonly id: string }): Markup {
  const kind = hasPassed ? 'tile' : 'tile broken';
  return markup`<div class="${kind}"><dt><a href="#${id}">${title}</a></dt>
<dd><b>${figure}</b> ${sentence}</dd></div>
`;
}

/** The report's glossary. */
const glossary = markup`<dl class="words">
<dt>Acknowledged</dt><dd>The client was told that its write succeeded. Such a write must never be
lost.</dd>
<dt>Linearizable</dt><dd>All clients see the store as if there were one copy of it, and as if
each call took effect at a single moment between its request and its response.</dd>
<dt>Median, p50</dt><dd>Half of all values are smaller.</dd>
<dt>p99</dt><dd>99% of all values are smaller.</dd>
<dt>Term</dt><dd>Raft counts elections in terms. A term has one leader, or none if the votes were
split.</dd>
</dl>
`;
