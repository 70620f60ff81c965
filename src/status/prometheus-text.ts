/** The text format of Prometheus. */

/** Name, help and value. A name that ends in `_total` is a counter, any other one a gauge. */
export type Figure<Subject> = readonly [
  name: string,
  help: string,
  of: (subject: Subject) => number | undefined,
];

export function familyOf<Subject>(
  prefix: string,
  [name, help, of]: Figure<Subject>,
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

export function quoted(label: string): string {
  return `"${label.replace(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"`;
}
