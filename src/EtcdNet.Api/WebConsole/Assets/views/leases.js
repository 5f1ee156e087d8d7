// The Leases view. It reads the remaining time and the keys only for the leases of the current page.
import { call, loadEach } from '../core/api.js';
import { fromBase64 } from '../core/bytes.js';
import { duration, leaseId, plural } from '../core/format.js';
import { poll } from '../core/poll.js';
import { href } from '../core/route.js';
import { fill, h } from '../ui/dom.js';
import { empty, live } from '../ui/states.js';
import { badge, bar, card, clampPage, keyLink, muted, pageHeader, pager, table } from '../ui/widgets.js';

const POLL_MS = 5000;
const PAGE_SIZE = 25;
const KEYS_PAGE_SIZE = 100;
const REREAD_MS_PER_KEY = 5;

function remaining({ TTL = 0, grantedTTL, readAt }) {
  if (Number(TTL) < 0) return badge('Expired');
  const seconds = Math.max(0, TTL - (performance.now() - readAt) / 1000);
  const fraction = seconds / grantedTTL;
  return h('div.share', null,
    bar(fraction, fraction < 0.2 ? 'warning' : 'info'), h('span', { role: 'timer' }, duration(seconds)));
}

function keyList(keys, wanted, onpage) {
  const page = clampPage(wanted, KEYS_PAGE_SIZE, keys.length);
  return [
    h('ul.plain-list', null,
      keys.slice(page * KEYS_PAGE_SIZE, (page + 1) * KEYS_PAGE_SIZE).map(key => h('li', null, keyLink(key)))),
    pager(page, KEYS_PAGE_SIZE, keys.length, onpage),
  ];
}

/** Only a list of all keys tells their number, so a long list is read less often than the remaining time. */
async function readLease(ID, previous, signal) {
  const isDue = !previous || performance.now() - previous.listedAt > previous.keys.length * REREAD_MS_PER_KEY;
  const { keys = [], ...lease } = await call('lease/timetolive', { ID, keys: isDue }, { signal });
  const readAt = performance.now();
  const listing = isDue ? { keys: keys.map(key => fromBase64(key)).sort(), listedAt: readAt } : previous;
  return { ...lease, ID, readAt, keys: listing.keys, listedAt: listing.listedAt };
}

/** Lists the IDs in order. The member sorts leases by expiry, which changes with every renewal. */
async function listIds(signal) {
  const { leases = [] } = await call('lease/leases', {}, { signal });
  return leases.map(lease => BigInt(lease.ID)).sort((a, b) => a < b ? -1 : 1).map(String);
}

/** Converts an ID from a link to a list of one decimal ID, or to an empty list if it is invalid. */
function parseId(text) {
  const [, sign, digits] = /^(-?)([0-9a-f]{1,16})$/i.exec(text) ?? [];
  return digits ? [String(BigInt.asIntN(64, BigInt(`0x${digits}`) * (sign ? -1n : 1n)))] : [];
}

/** @type {import('../shell/pages.js').View} */
export function showLeases(root, signal, params, session) {
  const only = params.get('id');
  const search = h('input.mono', {
    type: 'search', 'aria-label': 'Search IDs', placeholder: 'Search IDs', spellcheck: 'false', oninput: () => goTo(0),
  });
  /** @type {Map<string, number>} The page of keys of each lease whose keys are shown. */
  const open = new Map();
  let page = 0;
  let rows = [];

  async function load() {
    const text = search.value.trim().toLowerCase();
    const ids = only ? parseId(only) : (await listIds(signal)).filter(id => leaseId(id).includes(text));
    const shownPage = page = clampPage(page, PAGE_SIZE, ids.length);
    rows = await loadEach(ids.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE),
      ID => readLease(ID, rows.find(lease => lease.ID === ID), signal));
    return { rows, shownPage, total: ids.length, text };
  }

  function keysCell({ ID, keys }) {
    function showPage(target) {
      open.set(ID, target);
      view.redraw();
    }
    if (!keys.length) return muted('None');
    const total = plural(keys.length, 'key');
    const list = (only || open.has(ID)) && keyList(keys, open.get(ID) ?? 0, showPage);
    const ontoggle = event => event.target.open ? showPage(0) : open.delete(ID);
    return only ? [h('p', null, total), list] : h('details', { ontoggle }, h('summary', null, total), list);
  }

  function goTo(target) {
    page = target;
    view.refresh();
  }

  const view = live(signal, POLL_MS, load, ({ rows, shownPage, total, text }) => {
    if (!total || (only && Number(rows[0].TTL) < 0)) {
      return h('div.card', null, only || text
        ? empty('clock', 'Lease not found', 'It has expired or was revoked, or the ID is wrong.')
        : empty('clock', 'No leases', 'Clients use leases for keys that expire, such as locks and registrations.'));
    }
    return card('Active leases', muted(plural(total, 'lease')),
      h('div.leases', null, table('Leases', ['ID', 'Granted', 'Remaining', 'Keys'], rows.map(lease => ({
        key: lease.ID,
        cells: [
          h('code', null, leaseId(lease.ID)), duration(Number(lease.grantedTTL ?? 0)),
          remaining(lease), keysCell(lease),
        ],
      })))),
      pager(shownPage, PAGE_SIZE, total, goTo));
  });
  poll(signal, 1000, view.redraw);
  fill(root,
    pageHeader('Leases', 'When a lease expires, its keys are deleted.',
      only ? session.is_admin && h('a.button', { href: href('leases') }, 'Show all leases') : search),
    view.element);
}
