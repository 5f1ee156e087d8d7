// Decorative line icons on a 16 by 16 grid.
import { svg } from './dom.js';

const circle = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const RING = circle(8, 8, 6.25);

const PATHS = {
  overview: 'M1.5 8.5h3l2-5.5 3 10 2-4.5h3',
  key: `${circle(5, 11, 3)}M7.2 8.8 13.5 2.5M11.5 4.5l2 2`,
  usage: 'M2 2h12v12H2zM8.5 2v12M8.5 8.5H14',
  clock: `${RING}M8 4.5V8l2.5 1.5`,
  clients: 'M2 3h12v8H2zM5.5 14h5M8 11v3',
  user: `${circle(8, 5, 2.75)}M2.5 14c.4-2.7 2.4-4 5.5-4s5.1 1.3 5.5 4`,
  backups: 'M1.5 2.5h13v3.5h-13zM2.75 6v7.5h10.5V6M6.5 9h3',
  folder: 'M1.75 3h4.5l1.5 2h6.5v8H1.75z',
  file: 'M3.5 1.75h5.5l3.5 3.5v9h-9zM9 1.75v3.5h3.5',
  chevron: 'm6 4 4 4-4 4',
  ok: `${RING}M5.3 8.2l1.9 1.9 3.5-3.9`,
  info: `${RING}M8 7.5V11M8 5v.1`,
  warning: 'M8 2 14.5 13.5h-13zM8 6.5v3M8 11.5v.1',
  error: `${RING}M5.8 5.8l4.4 4.4M10.2 5.8l-4.4 4.4`,
  skipped: `${RING}M5.5 8h5`,
  lock: 'M3 7h10v7H3zM5.25 7V4.75a2.75 2.75 0 0 1 5.5 0V7',
  copy: 'M5.5 5.5H14V14H5.5zM10.5 3V2H2v8.5h1',
  plus: 'M8 3v10M3 8h10',
  close: 'm4.5 4.5 7 7M11.5 4.5l-7 7',
  edit: 'm2.5 13.5.7-3.2L11 2.5 13.5 5l-7.8 7.8z',
  trash: 'M2.5 4h11M6 4V2h4v2M4 4l.6 10h6.8L12 4',
  download: 'M8 2v8.5M4.5 7 8 10.5 11.5 7M2.5 13.5h11',
  refresh: 'M13.5 8a5.5 5.5 0 1 1-1.8-4.1L13.5 5.5M13.5 2v3.5H10',
  theme: 'M13.8 9.6A6 6 0 1 1 6.4 2.2a5.3 5.3 0 0 0 7.4 7.4z',
  exit: 'M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3',
};

/** @param {keyof typeof PATHS} name */
export const icon = name =>
  svg('svg.icon', { viewBox: '0 0 16 16', 'aria-hidden': 'true' }, svg('path', { d: PATHS[name] ?? PATHS.info }));
