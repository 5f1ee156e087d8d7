// An area chart of recent samples.
import { h, svg } from '../../ui/dom.js';

/** Rounds up to 1, 2 or 5 times a power of ten. */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find(step => step * power >= value) ?? 10);
}

/**
 * @param {object} options
 * @param {string} options.title
 * @param {string} options.series The CSS class that selects the color.
 * @param {number} options.seconds The length of the x axis.
 * @param {{x: number, value?: number}[]} options.points x is between 0 and 1. A point without a value is a gap.
 * @param {(value: number) => string} options.format
 * @param {number} options.minimum The smallest upper end of the y axis.
 */
export function chart({ title, series, seconds, points, format, minimum }) {
  const peak = Math.max(0, ...points.map(point => point.value ?? 0));
  const top = roundUp(Math.max(peak, minimum));
  const runs = [[]];
  for (const { x, value } of points) {
    if (value === undefined) runs.push([]);
    else runs.at(-1).push([(x * 100).toFixed(2), (100 - value / top * 100).toFixed(2)]);
  }
  const drawn = runs.filter(run => run.length);
  const latest = points.at(-1)?.value;
  const description = drawn.length ? `peak ${format(peak)}` : 'no data';
  const attributes = {
    viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img',
    'aria-label': `${title} in the last ${seconds} seconds: ${description}`,
  };
  return h(`div.chart.${series}`, { role: 'group', 'aria-label': title },
    h('div.chart-header', null,
      h('span.stat-label', null, title), h('strong', null, latest === undefined ? '–' : format(latest))),
    h('div.chart-y', { 'aria-hidden': 'true' }, [top, top / 2, 0].map(value => h('span', null, format(value)))),
    svg('svg', attributes,
      svg('path.grid', { d: 'M0 0H100M0 50H100M0 100H100' }),
      svg('path.area', { d: drawn.map(run => `M${run[0][0]},100L${run.join(' ')}V100z`).join('') }),
      svg('path.line', { d: drawn.map(run => `M${run[0]}L${run.join(' ')}`).join('') })),
    !drawn.length && h('div.chart-empty', { 'aria-hidden': 'true' }, 'No data yet'),
    h('div.chart-x', { 'aria-hidden': 'true' }, h('span', null, `${seconds}s ago`), h('span', null, 'now')));
}
