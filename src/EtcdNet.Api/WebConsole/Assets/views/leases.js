// The Leases view. It reads the remaining time only for the current page, and a lease's keys only when they are shown.
import { call, loadEach } from '../core/api.js';
import { fromBase64 } from '../core/bytes.js';
import { count, duration, leaseId, plural } from '../core/format.js';
import { poll } from '../core/poll.js';
import { href } from '../core/route.js';
import { fill, h } from '../ui/dom.js';
import { empty, live } from '../ui/states.js';
import { badge, bar, card, clampPage, keyLink, muted, pageHeader, pager, table } from '../ui/widgets.js';

const POLL_MS = 5000;
const PAGE_SIZE = 25;
const KEYS_MAX = 100;

function remaining({ TTL = 0, grantedTTL, readAt }) {
  if (Number(TTL) < 0) return badge('Expired');
  const seconds = Math.max(0, TTL - (performance.now() - readAt) / 1000);
  const fraction = seconds / grantedTTL;
  return h('div.share', null,
    bar(fraction, fraction < 0.2 ? 'warning' : 'info'), h('span', { role: 'timer' }, duration(seconds)));
}

function keyList({ keys = [], hasKeys }) {
  if (!hasKeys || !keys.length) return h('p.muted', null, hasKeys ? 'No keys are attached.' : 'Loading…');
  return h('ul.plain-list', null,
    keys.slice(0, KEYS_MAX).map(key => fromBase64(key)).sort().map(key => h('li', null, keyLink(key))),
    keys.length > KEYS_MAX && h('li.muted', null, `and ${count(keys.length - KEYS_MAX)} more`));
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
  const open = new Set();
  let page = 0;

  async function load() {
    const ids = only ? parseId(only) : await listIds(signal);
    const shownPage = page = clampPage(page, PAGE_SIZE, ids.length);
    const rows = await loadEach(ids.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE), async ID => {
      const hasKeys = Boolean(only) || open.has(ID);
      const lease = await call('lease/timetolive', { ID, keys: hasKeys }, { signal });
      return { ...lease, ID, hasKeys, readAt: performance.now() };
    });
    return { rows, shownPage, total: ids.length };
  }

  function keysCell(lease) {
    function ontoggle(event) {
      if (!event.target.open) return open.delete(lease.ID);
      open.add(lease.ID);
      view.refresh();
    }
    return only ? keyList(lease) : h('details', { ontoggle }, h('summary', null, 'Show keys'), keyList(lease));
  }

  function goTo(target) {
    page = target;
    open.clear();
    view.refresh();
  }

  const view = live(signal, POLL_MS, load, ({ rows, shownPage, total }) => {
    if (!total || (only && Number(rows[0].TTL) < 0)) {
      return h('div.card', null, only
        ? empty('clock', 'Lease not found', 'It has expired or was revoked.')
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
      only && session.is_admin && h('a.button', { href: href('leases') }, 'Show all leases')),
    view.element);
}
