/**
 * Formats metrics in the Prometheus text exposition format. The metrics of the cluster and of the
 * job queue both use it.
 */

/**
 * Defines one metric: its name, its help text, and a function that reads its value from a subject
 * such as a node. A name that ends in `_total` is a counter, and any other is a gauge.
 */
export type MetricDefinition<Subject> = readonly [
  name: string,
  help: string,
  of: (subject: Subject) => number | undefined,
];

/**
 * Formats one metric family: its `HELP` and `TYPE` lines, and one sample for each subject that has
 * a value.
 */
export function formatMetricFamily<Subject>(
  prefix: string,
  [name, help, of]: MetricDefinition<Subject>,
  measured: readonly { readonly labels: readonly string[]; readonly subject: Subject }[],
): string {
  const full = prefix + name;
  const samples = measured.flatMap(({ labels, subject }) => {
    const list = labels.length === 0 ? '' : `{${labels.join(',')}}`;
    const value = of(subject);
    return value === undefined ? [] : [`${full}${list} ${value}`];
  });
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  return [`# HELP ${full} ${help}`, `# TYPE ${full} ${type}`, ...samples, ''].join('\n');
}

/** Quotes and escapes a label value. */
export function quoted(label: string): string {
  return `"${label.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`;
}
