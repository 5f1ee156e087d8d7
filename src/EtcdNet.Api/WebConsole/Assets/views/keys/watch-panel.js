// Shows the latest events of a live watch.
import { formatKey, fromBase64, parseKey } from '../../core/bytes.js';
import { plural, timeOfDay } from '../../core/format.js';
import { latestOnly } from '../../core/poll.js';
import { watchPrefix } from '../../core/watch.js';
import { h, patch } from '../../ui/dom.js';
import { errorNotice, notice } from '../../ui/states.js';
import { badge, button, card, keyLink, muted, shortKey, table } from '../../ui/widgets.js';

const EVENTS_MAX = 200;
const PREVIEW_BYTES = 90;
const RENDER_DELAY_MS = 200;

/** Keeps only the start of the value. Four base64 digits hold three bytes. */
function summarize({ type, kv }) {
  const preview = shortKey(fromBase64(kv.value?.slice(0, PREVIEW_BYTES / 3 * 4 + 4)), PREVIEW_BYTES);
  return { time: Date.now(), isDelete: type === 'DELETE', key: fromBase64(kv.key), revision: kv.mod_revision, preview };
}

function eventTable(events, total) {
  return [
    table('Events', ['Received', '>Revision', 'Type', 'Key', 'Value'], events.map(event => ({
      key: `${event.revision} ${event.key}`,
      cells: [
        muted(timeOfDay(event.time)), event.revision, event.isDelete ? badge('DELETE', 'error') : badge('PUT', 'ok'),
        keyLink(event.key), h('span.key.muted', null, event.preview),
      ],
    }))),
    total > events.length && h('div.pager', null, muted(`The latest ${events.length} of ${plural(total, 'event')}`)),
  ];
}

/**
 * A running watch pauses when the signal is aborted, and the next panel with the same memory catches up.
 * @param {AbortSignal} signal
 * @param {Record<string, any>} memory
 * @param {() => void} onchange Called when the watched keys have changed.
 * @returns {{element: HTMLElement, suggest: (prefix: import('../../core/bytes.js').Bytes) => void}}
 */
export function createWatchPanel(signal, memory, onchange) {
  const nextSignal = latestOnly(signal);
  const input = h('input.mono', { 'aria-label': 'Prefix to watch', placeholder: 'All keys', spellcheck: 'false' });
  const toggle = button('Start watch', null, { type: 'submit' });
  const [status, output] = [h('span', { role: 'status', 'aria-label': 'Watch status' }), h('div.events')];
  const watch = memory.watch ??= { events: [], total: 0 };
  let timer;

  function render() {
    const { state, events, total, error, gap, position } = watch;
    timer = undefined;
    input.readOnly = Boolean(state);
    patch(toggle, state ? 'Stop watch' : 'Start watch');
    patch(status, state && badge(state, state === 'Watching' ? 'ok' : 'warning'));
    patch(output, error && errorNotice(error),
      gap && notice('warning', 'Events may be missing.', gap),
      state && position.isPartial && notice('info', 'Partial watch.', 'It covers only the keys that you may read.'),
      events.length ? eventTable(events, total) : h('p.muted.padded', null,
        state ? 'Waiting for changes…' : 'Start a watch to see the changes under a prefix as they happen.'));
  }

  function update(changes) {
    Object.assign(watch, changes);
    timer ??= setTimeout(render, RENDER_DELAY_MS);
  }

  function start() {
    Object.assign(watch, { state: 'Connecting', error: null });
    input.value = formatKey(watch.position.prefix);
    watchPrefix(watch.position, nextSignal(), {
      connected: () => update({ state: 'Watching', error: null }),
      received(events) {
        const latest = [...events.slice(-EVENTS_MAX).map(summarize).reverse(), ...watch.events];
        update({ events: latest.slice(0, EVENTS_MAX), total: watch.total + events.length });
        onchange();
      },
      missed(gap) {
        update({ gap });
        onchange();
      },
      interrupted: error => update({ state: 'Reconnecting', error }),
      failed: error => update({ state: null, error }),
    });
  }

  function onsubmit() {
    if (watch.state) {
      nextSignal();
      Object.assign(watch, { state: null, error: null });
    } else {
      Object.assign(watch, { position: { prefix: parseKey(input.value) }, events: [], total: 0, gap: null });
      start();
    }
    render();
  }

  if (watch.state) start();
  render();
  return {
    element: card('Live watch', [status, h('form.actions', { onsubmit }, input, toggle)], output),
    suggest(prefix) {
      if (!watch.state) input.value = formatKey(prefix);
    },
  };
}
