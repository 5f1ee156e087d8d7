// Draws a treemap whose tiles are links.
import { percent } from '../../core/format.js';
import { h } from '../../ui/dom.js';
import { squarify } from './squarify.js';

/** @typedef {{label: string, weight: number, link?: string}} Tile A tile without a link joins the small ones. */

const HEIGHT = 340;
const TILES_MAX = 40;
const COLORS = 6;

/** @type {(items: Tile[], format: (weight: number) => string, width: number) => HTMLElement} */
export function treemap(items, format, width) {
  const sum = tiles => tiles.reduce((total, tile) => total + tile.weight, 0);
  const total = sum(items);
  if (!total) return h('p.muted.padded', null, 'There is nothing to show for this measure.');
  const tiles = items.filter(item => item.link && item.weight >= total / 1000)
    .sort((a, b) => b.weight - a.weight).slice(0, TILES_MAX);
  if (sum(tiles) < total) tiles.push({ label: 'Smaller prefixes', weight: total - sum(tiles) });
  const layout = squarify(tiles.map(tile => tile.weight), width, HEIGHT);
  return h('div.treemap', { role: 'group', 'aria-label': 'Treemap', css: { height: `${HEIGHT}px` } },
    tiles.map(({ label, weight, link }, index) => {
      const box = layout[index];
      const amount = `${format(weight)} · ${percent(weight / total)}`;
      const css = {
        left: `${box.x / width * 100}%`, width: `${box.width / width * 100}%`,
        top: `${box.y}px`, height: `${box.height}px`,
      };
      const name = `${label} ${amount}`;
      return h(link ? `a.tile.color-${index % COLORS}` : 'div.tile',
        { key: label, href: link, role: !link && 'img', css, title: name, 'aria-label': name },
        box.width > 64 && box.height > 52
          && [h('strong', null, label), ' ', h('span', null, box.width > 150 ? amount : format(weight))]);
    }));
}
