// The Usage view: keys and bytes by prefix. It loads on request only, because the member scans the whole prefix.
import { call } from '../../core/api.js';
import { formatKey, fromBase64, parseKey, toBase64 } from '../../core/bytes.js';
import { count, percent, plural, size } from '../../core/format.js';
import { href } from '../../core/route.js';
import { breadcrumbs } from '../../ui/breadcrumbs.js';
import { fill, h } from '../../ui/dom.js';
import { empty, live } from '../../ui/states.js';
import {
  bar, button, card, clampPage, keyLink, muted, pageHeader, pager, segmented, shortKey, stat, table, truncatedKey,
} from '../../ui/widgets.js';
import { treemap } from './treemap.js';

const TIMEOUT_MS = 60_000;
const PAGE_SIZE = 25;
const MEASURES = {
  Total: group => Number(group.live_bytes ?? 0) + Number(group.history_bytes ?? 0),
  Live: group => Number(group.live_bytes ?? 0),
  History: group => Number(group.history_bytes ?? 0),
  Keys: group => Number(group.keys ?? 0),
};

const loadUsage = (prefix, signal) =>
  call('inspection/usage', { prefix: toBase64(prefix), descend: true }, { signal, timeout: TIMEOUT_MS });

const browseHref = prefix => href('keys', { prefix: formatKey(prefix) });
const usageHref = prefix => href('usage', { prefix: formatKey(prefix) });

function sumOf(groups) {
  const sum = field => groups.reduce((total, group) => total + Number(group[field] ?? 0), 0);
  return { keys: sum('keys'), live_bytes: sum('live_bytes'), history_bytes: sum('history_bytes') };
}

/**
 * A folder links to its own usage. A truncated name and the keys outside folders link to the key browser. A group
 * whose folders are groups too has only the keys outside them, so the sum of the whole folder is added.
 */
function describeGroup(group, { groups, other }, prefix) {
  const { name } = group;
  const relative = name.slice(prefix.lastIndexOf('/') + 1);
  if (group.is_truncated) {
    return { group, label: truncatedKey(relative), link: browseHref(name.length > prefix.length ? name : prefix) };
  }
  if (name.length <= prefix.length) return { group, label: '(keys at this level)', link: browseHref(prefix) };
  const folder = { group, label: shortKey(relative), link: usageHref(name) };
  const parts = groups.filter(part => part.name.startsWith(name));
  if (parts.length === 1) return folder;
  const direct = { group, label: `${folder.label} (keys at this level)`, link: browseHref(name) };
  return other ? direct : [{ ...folder, group: sumOf(parts), isSum: true }, direct];
}

/** Lists the groups by weight. */
function toItems({ groups = [], other }, prefix, measure) {
  const named = groups.map(group => ({ ...group, name: fromBase64(group.prefix) }));
  const items = named.flatMap(group => describeGroup(group, { groups: named, other }, prefix))
    .map(item => ({ ...item, weight: measure(item.group) })).sort((a, b) => b.weight - a.weight);
  return other ? [...items, { group: other, weight: measure(other), label: 'Other prefixes' }] : items;
}

function groupTable(items, total) {
  return table('Prefixes', ['Prefix', '>Keys', '>Live', '>History', 'Share'], items.map(item => ({
    key: item.link ?? '',
    cells: [
      item.link ? h('a.key', { href: item.link }, item.label) : muted(item.label),
      count(item.group.keys), size(item.group.live_bytes), size(item.group.history_bytes),
      h('div.share', null, bar(item.weight / total), percent(item.weight / total || 0)),
    ],
  })));
}

/** A truncated key cannot be read, so it links to the keys that start with it. */
function usedKey({ key, is_truncated }) {
  const name = fromBase64(key);
  return is_truncated ? h('a.key', { href: browseHref(name) }, truncatedKey(name)) : keyLink(name);
}

function keyCard(title, keys = []) {
  return card(title, null, table(title, ['Key', '>Size', '>Writes'], keys.map(entry =>
    ({ key: entry.key, cells: [usedKey(entry), size(entry.bytes), count(entry.writes)] }))));
}

/** @type {import('../../shell/pages.js').View} */
export function showUsage(root, signal, params, session, memory) {
  const prefix = parseKey(params.get('prefix') ?? '');
  const state = memory.usage = { measure: memory.usage?.measure ?? 'Total', page: 0 };
  function update(changes) {
    Object.assign(state, changes);
    view.redraw();
  }

  function render(usage) {
    const { total = {} } = usage;
    if (!MEASURES.Total(total)) {
      return h('div.card', null, empty('usage', 'Nothing is stored here', 'No key that you may read has this prefix.'));
    }
    const measure = MEASURES[state.measure];
    const items = toItems(usage, prefix, measure);
    const page = clampPage(state.page, PAGE_SIZE, items.length);
    const format = state.measure === 'Keys' ? keys => plural(keys, 'key') : size;
    return [
      h('div.stats', null,
        stat('Keys', count(total.keys), `At revision ${usage.revision}`),
        stat('Live data', size(total.live_bytes), 'Current versions'),
        stat('History', size(total.history_bytes), 'A compaction would remove this')),
      card('By prefix', segmented('Size by', Object.keys(MEASURES), state.measure, name => update({ measure: name })),
        treemap(items.filter(item => !item.isSum), format, Math.max(200, root.clientWidth)),
        groupTable(items.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE), measure(total)),
        pager(page, PAGE_SIZE, items.length, target => update({ page: target }))),
      h('div.columns', null, keyCard('Largest keys', usage.largest), keyCard('Most written keys', usage.most_written)),
    ];
  }

  const view = live(signal, Infinity, () => loadUsage(prefix, signal), render);
  addEventListener('resize', view.redraw, { signal });
  fill(root,
    pageHeader('Usage', 'What fills the store. Select a prefix to drill down.',
      h('a.button', { href: browseHref(prefix) }, 'Browse keys'),
      button('Refresh', view.refresh, { icon: 'refresh' })),
    breadcrumbs(prefix, usageHref),
    view.element);
}
