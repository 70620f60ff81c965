/**
 * Renders the results of `balsa bench --html` as one self-contained HTML page, with no scripts and
 * no external files.
 *
 * The page shows the verification result, tables with a row for each point (combination of flag
 * values) of the sweep, the plots, the timelines of runs with injected faults, and the setup.
 */
import { counted } from '../../../../base/format/figures.ts';
import { Markup, markup } from '../../../../base/format/markup.ts';
import { drawLinePlot } from '../../../../base/format/plot/line-plot.ts';
import { plotWidth } from '../../../../base/format/plot/plot.ts';
import { plotStyle } from '../../../../base/format/plot/plot-style.ts';
import type { Table } from '../../../../base/format/table.ts';
import { webFile } from '../../../../lab/check/page/web-page.ts';
import { tableMarkup, verdictMarkup } from '../../../report/chapter.ts';
import { commandText, configText, machineText, verdictText } from '../bench-output.ts';
import { downtimeCharts } from './downtime-plot.ts';
import { type Chart, sweepCharts, timelineCharts } from './plots.ts';
import {
  problemsOf,
  remarksOf,
  type SweepResult,
  sharedConfigOf,
  timelinesMax,
  timelineTitle,
  totalsOf,
} from './sweep-result.ts';
import { eventsTable, pointsTables } from './tables.ts';

/**
 * The page's additions to the report stylesheet. On a phone, a table keeps one row per point and
 * scrolls sideways, so that the points can still be compared.
 */
const style = `h1{margin-bottom:16px}h2{margin-top:36px}pre{margin-bottom:14px}
p,li{overflow-wrap:anywhere}ul{padding-left:1.2em;font-size:14px}
#summary dl{grid-template-columns:repeat(auto-fill,minmax(130px,1fr));gap:8px}.tile b{font-size:19px}
@media screen and (max-width:700px){.wide{display:none}.narrow{display:block}}
summary{padding:8px 0;cursor:pointer;overflow-wrap:anywhere}
.rows{overflow-x:auto;margin-bottom:20px}.rows :is(table,thead,tbody,tr,td){display:revert}.rows td::before{content:none}
.rows :is(td,th){padding:5px 8px 5px 0;white-space:nowrap}.rows th{white-space:normal}
.rows .text{text-align:left;padding-left:8px}td[data-head="±"]{color:var(--faint);font-size:11px;vertical-align:middle}`;

export function pageOf(outcome: SweepResult, commit: string | undefined): string {
  const { measured, varied, runs } = outcome;
  const { verified, errors } = totalsOf(outcome);
  const [config, problems] = [sharedConfigOf(outcome), problemsOf(outcome)];
  const verdict =
    problems.length === 0
      ? verdictMarkup('good', verdictText(verified, config))
      : verdictMarkup('bad', problems.join(' '));
  const failures = Object.entries(errors).map(
    ([code, times]) => `${counted(times, 'call')} failed with ${code}.`,
  );
  const timelines = measured.map(({ point, figures }, at) => {
    const { timeline } = figures;
    if (timeline === undefined) return '';
    const title = timelineTitle(point, outcome);
    const content = [
      figuresOf(timelineCharts(timeline, figures), `timeline-${at}`),
      rowsOf(eventsTable(timeline)),
    ];
    return measured.length > timelinesMax
      ? markup`<details><summary>${title}</summary>\n${content}</details>\n`
      : markup`<h2>${title}</h2>\n${content}`;
  });
  const isSingleRun = varied.length === 0 && runs === 1;
  const plots = markup`<h2>${varied.length === 0 ? 'Percentiles' : 'Plots'}</h2>
${figuresOf(sweepCharts(outcome), 'sweep')}`;
  return String(markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${commandText()}</title>
<style>${new Markup(`${webFile('report/page.css')}${plotStyle}${style}`)}</style>
</head>
<body>
<main>
<h1>Cluster benchmark</h1>
<pre>${commandText()}</pre>
<p>${verdict}</p>
${pointsTables(outcome).map(isSingleRun ? tilesOf : rowsOf)}
<ul>${[...remarksOf(outcome), ...failures].map((remark) => markup`<li>${remark}</li>\n`)}</ul>
${isSingleRun ? '' : figuresOf(downtimeCharts(outcome), 'downtime')}
${varied.length === 0 ? [timelines, plots] : [plots, timelines]}
<h2>Setup</h2>
<p>${configText(config)}</p>
<p>${machineText()}${commit === undefined ? '' : `, commit ${commit}`}</p>
</main>
</body>
</html>
`);
}

/** Columns that get no summary tile, because they make sense only with the command's help text. */
const columnsWithoutTile = ['ratio', 'trips', 'elections'];

/** Renders the only row of a single run's table as summary tiles, one per column. */
function tilesOf({ head, rows }: Table): Markup {
  const tiles = head.map((name, at) => {
    if (columnsWithoutTile.includes(name)) return '';
    return markup`<div class="tile"><dt>${name}</dt><dd><b>${rows[0]?.[at]}</b></dd></div>\n`;
  });
  return markup`<section id="summary"><dl>${tiles}</dl></section>`;
}

function rowsOf({ head, rows }: Table): Markup {
  // A zero-width space before the slash lets a long column heading wrap.
  const table = tableMarkup({
    head: head.map((name) => name.replace(/\/(?=\w\w)/, '\u200b/')),
    rows,
  });
  return markup`<div class="rows" tabindex="0">${table}</div>`;
}

/** Draws each chart twice, for wide and for narrow screens. The stylesheet hides one of the two. */
function figuresOf(charts: readonly Chart[], prefix: string): Markup[] {
  return charts.map((chart, at) => {
    const drawn = Object.entries(plotWidth).map(([kind, width]) => {
      const plot = drawLinePlot({ ...chart, name: `${prefix}-${at}` }, width);
      return markup`<div class="${kind}">${plot}</div>`;
    });
    return markup`<figure>${drawn}</figure>\n`;
  });
}
