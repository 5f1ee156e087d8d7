// Loading, empty, error and stale states.
import { Code } from '../core/api.js';
import { timeOfDay } from '../core/format.js';
import { poll } from '../core/poll.js';
import { h, patch } from './dom.js';
import { icon } from './icons.js';

/** @import { Child } from './dom.js' */
/** @import { ApiError } from '../core/api.js' */

const RETRY_MS = 3000;

export const loading = () => h('div.loading', { role: 'status' }, h('span.spinner'), 'Loading…');

/** @type {(iconName: string, title: string, text: Child, ...children: Child[]) => HTMLElement} */
export const empty = (iconName, title, text, ...children) => h('div.empty', null,
  h('span.empty-icon', null, icon(iconName)), h('p.empty-title', null, title), h('p.muted', null, text), children);

/** @type {(tone: 'info' | 'warning' | 'error', title: string, text: Child, ...actions: Child[]) => HTMLElement} */
export const notice = (tone, title, text, ...actions) =>
  h(`div.notice.${tone}`, { role: tone === 'info' ? 'status' : 'alert' },
    icon(tone), h('p', null, h('strong', null, title), ' ', text), actions);

/** @type {(message: string) => string} */
const sentence = message => `${message.charAt(0).toUpperCase()}${message.slice(1).replace(/\.$/, '')}.`;

/** @type {(error: ApiError) => {title: string, text: string}} */
export function explain(error) {
  if (error.isDenied) {
    return { title: 'Permission denied', text: 'Your roles do not allow this. Ask an administrator for access.' };
  }
  if (error.isNoLeader) {
    return { title: 'No leader', text: 'This request needs a leader, and this member does not have one.' };
  }
  if (error.needsLogin) return { title: 'Session expired', text: 'Sign in and try again.' };
  if (error.message.includes('database space exceeded')) {
    return { title: 'The database is full', text: 'Delete keys, compact, defragment, and disarm the NOSPACE alarm.' };
  }
  if (/request is too large|(received message|JSON value) larger than max/.test(error.message)) {
    return { title: 'The value is too large', text: 'Shorten it, or raise --max-request-bytes on every member.' };
  }
  return {
    title: error.code === Code.NETWORK ? 'Member unreachable' : 'The request failed',
    text: sentence(error.message),
  };
}

/** @type {(error: ApiError, ...actions: Child[]) => HTMLElement} */
export function errorNotice(error, ...actions) {
  const { title, text } = explain(error);
  return notice('error', `${title}.`, text, actions);
}

/**
 * Explains a failed write, which may have been applied.
 * @param {ApiError} error
 */
export function writeErrorNotice(error) {
  if (!error.isOutcomeUnknown) return errorNotice(error);
  return notice('warning', 'The outcome is unknown.',
    `${sentence(error.message)} The change may have been applied. Check the current state before you try again.`);
}

/** @type {(error: ApiError, ...children: Child[]) => HTMLElement} */
export function errorState(error, ...children) {
  const { title, text } = explain(error);
  return h('div.failure', { role: 'alert' }, empty(error.isDenied ? 'lock' : 'warning', title, text, children));
}

/**
 * Creates an element that loads data repeatedly and shows it. After a failure it marks the last data as stale.
 * @template T
 * @param {AbortSignal} signal
 * @param {number} interval Infinity loads the data once, with retries.
 * @param {() => Promise<T>} load
 * @param {(data: T, isStale: boolean) => Child} render
 * @returns {{element: HTMLElement, refresh: () => void, redraw: () => void}}
 */
export function live(signal, interval, load, render) {
  const element = h('div.stack', null, loading());
  let data;
  let loadedAt;
  let failure;

  function redraw() {
    if (loadedAt) {
      const text = failure && `${explain(failure).text} Last updated at ${timeOfDay(loadedAt)}. Retrying…`;
      patch(element, failure && notice('warning', 'This data is stale.', text),
        h('div.stack', { class: failure && 'stale' }, render(data, Boolean(failure))));
    } else if (failure) {
      patch(element, errorState(failure, !failure.isPermanent && h('p.muted', null, 'Retrying…')));
    }
  }

  const refresh = poll(signal, interval, async () => {
    element.classList.toggle('refreshing', interval === Infinity && !failure);
    try {
      data = await load();
      loadedAt = Date.now();
      failure = null;
    } catch (error) {
      failure = error;
      if (error.isPermanent) data = loadedAt = undefined;
    }
    element.classList.remove('refreshing');
    if (!signal.aborted) redraw();
    return failure && !failure.isPermanent ? RETRY_MS : interval;
  });
  return { element, refresh, redraw };
}
