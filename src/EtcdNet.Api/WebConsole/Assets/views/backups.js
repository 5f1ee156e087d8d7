// The Backups view: this member's scheduled backups.
import { call } from '../core/api.js';
import { age, dateTime, duration } from '../core/format.js';
import { fill, h } from '../ui/dom.js';
import { empty, live, notice } from '../ui/states.js';
import { badge, card, command, muted, pageHeader, stat, table } from '../ui/widgets.js';

const POLL_MS = 15_000;
const TIMEOUT_MS = 30_000;
const RANGES_MAX = 5;

function notConfigured() {
  const flag = name => h('code', null, name);
  return h('div.card', null, empty('backups', 'This member has no scheduled backups',
    [
      'Restart it with a destination: ', flag('--backup-dir'), ', ', flag('--backup-s3-bucket'), ' or both. ',
      flag('--backup-interval'), ' must not be 0, and ', flag('--backup-retention'), ' sets how many backups are kept.',
    ],
    command('--backup-dir /var/backups/etcdnet')));
}

/** Describes a period that the archived log can restore, and the gap after it. */
function range({ first_revision = 0, first_time = 0, last_time = 0, gap }) {
  const text = `Restorable from ${dateTime(first_time)} (revision ${first_revision}) to ${dateTime(last_time)}.`;
  return notice(gap ? 'warning' : 'info', text, gap ? `A gap follows: ${gap}.` : '');
}

function destination({ location, last_success, error, files = [], ranges = [] }) {
  const state = error ? badge('Failing', 'error') : last_success ? badge('OK', 'ok') : badge('Waiting');
  return card(location, [last_success && muted(`Last success ${age(last_success)}`), state],
    error && notice('error', 'The last attempt failed:', error),
    ranges.slice(0, RANGES_MAX).map(range),
    files.length
      ? table(`Backups in ${location}`, ['File', 'Created', 'Age', '>Revision'], files.map(file => ({
        key: file.name,
        cells: [
          h('span', null, h('code', null, file.name), file.compressed && [' ', badge('gzip')]),
          dateTime(file.time ?? 0), muted(age(file.time ?? 0)), file.revision ?? 0,
        ],
      })))
      : !error && empty('backups', 'No backups yet', 'The first backup appears here when it is complete.'));
}

function render({ interval_seconds, destinations = [] }) {
  if (!interval_seconds) return notConfigured();
  const latest = Math.max(0, ...destinations.map(({ last_success = 0 }) => Number(last_success)));
  const failing = destinations.filter(({ error }) => error).length;
  return [
    h('div.stats', null,
      stat('Last backup', latest ? age(latest) : 'None', latest > 0 && dateTime(latest)),
      stat('Schedule', `Every ${duration(Number(interval_seconds))}`, 'Set by --backup-interval'),
      stat('Destinations', destinations.length, failing ? `${failing} failing` : 'No failures')),
    destinations.map(destination),
  ];
}

/** @type {import('../shell/pages.js').View} */
export function showBackups(root, signal) {
  const load = () => call('inspection/backups', {}, { signal, needsLeader: false, timeout: TIMEOUT_MS });
  const view = live(signal, POLL_MS, load, render);
  fill(root, pageHeader('Backups', 'The scheduled backups of this member.'), view.element);
}
