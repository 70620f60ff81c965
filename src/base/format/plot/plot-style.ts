/** The CSS for balsa's SVG plots. It has a light theme, also used for print, and a dark theme. */

/**
 * Light and dark colours by CSS selector. The series colours (`.s0` to `.s5`) are based on the
 * Okabe-Ito palette, which colour-blind readers can distinguish.
 */
const colours: Readonly<Record<string, readonly [light: string, dark: string]>> = {
  '.paper': ['#ffffff', '#1d2125'],
  text: ['#1d2327', '#e4e7e9'],
  '.faint': ['#5d666d', '#a3acb3'],
  '.grid': ['#dcdfe0', '#3a4147'],
  '.s0': ['#0072b2', '#56b4e9'],
  '.s1': ['#d55e00', '#f0a03c'],
  '.s2': ['#00795a', '#3fc79a'],
  '.s3': ['#8f4a7a', '#dd9ac4'],
  '.s4': ['#8a6d00', '#f0e442'],
  '.s5': ['#1d2327', '#e4e7e9'],
};

/** The number of distinct series styles (colour and shape). */
export const stylesCount = 6;

function paint(shade: 0 | 1): string {
  return Object.entries(colours)
    .map(([what, pair]) => `.plot ${what}{fill:${pair[shade]};stroke:${pair[shade]}}`)
    .concat(`.plot .halo{stroke:${colours['.paper']?.[shade]}}`)
    .join('');
}

/** The stylesheet that an HTML page with plots must include. Standalone SVG files embed it. */
export const plotStyle: string = [
  '.plot{font:13px system-ui,"Segoe UI",Roboto,"DejaVu Sans",sans-serif}',
  paint(0),
  `@media screen and (prefers-color-scheme:dark){${paint(1)}}`,
  '.plot text,.plot .paper{stroke-width:0}.plot .title{font-size:15px;font-weight:600}',
  '.plot .value,.plot .faint{font-size:12px}.plot line{stroke-width:2}',
  '.plot .grid{stroke-width:1}',
  '.plot .curve{fill:none;stroke-width:2;stroke-linejoin:round;stroke-linecap:round}',
  '.plot .dashed{stroke-width:1.5;stroke-dasharray:4 5}.plot .marker{stroke-dasharray:3 3}',
  '.plot .halo{font-size:12px;stroke-width:4;paint-order:stroke}',
].join('');
