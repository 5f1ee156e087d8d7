// The Clients view: this member's connections and recent slow requests.
import { call } from '../core/api.js';
import { formatName } from '../core/bytes.js';
import { count, decimal, duration, latency, timeOfDay } from '../core/format.js';
import { fill, h } from '../ui/dom.js';
import { empty, live } from '../ui/states.js';
import { badge, card, clampPage, keyRange, muted, pageHeader, pager, stat, table } from '../ui/widgets.js';

const POLL_MS = 2000;
const PAGE_SIZE = 25;
const REQUEST_PREVIEW_LENGTH = 100;

/** Adds each client's request rate since the previous response. */
function withRates(response, previous) {
  const identify = client => `${client.id} ${client.connected_at}`;
  const before = new Map(previous?.clients.map(client => [identify(client), Number(client.requests ?? 0)]));
  const seconds = (response.time - previous?.time) / 1000;
  const clients = (response.clients ?? []).map(client => {
    const isNew = Number(client.connected_at) >= Number(previous?.time);
    const rate = (Number(client.requests ?? 0) - (before.get(identify(client)) ?? (isNew ? 0 : NaN))) / seconds;
    return { ...client, rate: seconds > 0 && rate >= 0 ? rate : undefined };
  });
  // Totals change their order much less often than rates, so that rows stay in place.
  return { ...response, clients: clients.sort((a, b) => (b.requests ?? 0) - (a.requests ?? 0) || a.id - b.id) };
}

function watches({ watch_count: total, watches: ranges = [] }) {
  if (!total) return muted('None');
  return h('details', null, h('summary', null, `${count(total)} ${total === '1' ? 'watch' : 'watches'}`),
    h('ul.plain-list', null, ranges.map(range => h('li', null, keyRange(range))),
      total > ranges.length && h('li.muted', null, `and ${count(total - ranges.length)} more`)));
}

function clientTable(clients, now) {
  return table('Clients', ['Client', 'User', 'Connected for', '>Requests/s', '>Requests', 'Watches'],
    clients.map(client => ({
      key: client.id,
      cells: [
        [h('code', null, client.address), h('div.detail.agent', { title: client.user_agent }, client.user_agent)],
        client.user ? h('span.wrap', null, formatName(client.user)) : muted('Anonymous'),
        duration((now - client.connected_at) / 1000),
        client.rate === undefined ? muted('–') : decimal(client.rate),
        count(client.requests),
        watches(client),
      ],
    })));
}

/** Collapses the end of a long request, such as a large transaction. */
function requestText(text = '') {
  if (text.length <= REQUEST_PREVIEW_LENGTH) return h('span.key', null, text);
  return h('details.key', null,
    h('summary', null, text.slice(0, REQUEST_PREVIEW_LENGTH), '…'), text.slice(REQUEST_PREVIEW_LENGTH));
}

function slowRequests(requests) {
  if (!requests.length) return empty('ok', 'No slow requests', 'Requests that take unusually long appear here.');
  return table('Slow requests', ['Time', 'Method', '>Duration', 'Client', 'Request', 'Status'], requests.map(slow => ({
    key: `${slow.time} ${slow.address}`,
    cells: [
      muted(timeOfDay(slow.time)), slow.method?.replace(/^\/\w+\./, ''), latency(slow.seconds ?? 0),
      h('code', null, slow.address), requestText(slow.request),
      slow.status && badge(slow.status, slow.status.toUpperCase() === 'OK' ? 'ok' : 'error'),
    ],
  })));
}

/** @type {import('../shell/pages.js').View} */
export function showClients(root, signal) {
  let latest;
  let page = 0;
  async function load() {
    latest = withRates(await call('inspection/clients', {}, { signal, needsLeader: false }), latest);
    return latest;
  }
  function goTo(target) {
    page = target;
    view.redraw();
  }
  const view = live(signal, POLL_MS, load, ({ time, clients, total = 0, slow_requests: slow = [] }) => {
    const sum = field => clients.reduce((result, client) => result + Number(client[field] ?? 0), 0);
    const scope = total > clients.length ? `Of the ${count(clients.length)} busiest clients` : 'Of all clients';
    page = clampPage(page, PAGE_SIZE, clients.length);
    return [
      h('div.stats', null,
        stat('Connections', count(total), 'That have made a request'),
        stat('Request rate', clients.some(client => client.rate >= 0) ? `${decimal(sum('rate'))}/s` : '–', scope),
        stat('Watches', count(sum('watch_count')), scope)),
      card('Connected clients', null,
        clients.length
          ? clientTable(clients.slice(page * PAGE_SIZE, (page + 1) * PAGE_SIZE), time)
          : empty('clients', 'No clients', 'Clients of other members appear in the console of those members.'),
        pager(page, PAGE_SIZE, clients.length, goTo)),
      card('Slow requests', null, slowRequests(slow)),
    ];
  });
  const description = 'Connections to this member, with their watches and request rates. Only v3 clients are listed.';
  fill(root, pageHeader('Clients', description), view.element);
}
