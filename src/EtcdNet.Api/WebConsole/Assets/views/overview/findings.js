// Shows the doctor's findings and compares the members' hashes on request.
import { call } from '../../core/api.js';
import { plural, timeOfDay } from '../../core/format.js';
import { h } from '../../ui/dom.js';
import { icon } from '../../ui/icons.js';
import { errorNotice, notice } from '../../ui/states.js';
import { badge, button, card, command } from '../../ui/widgets.js';

const SEVERITIES = ['error', 'warning', 'info', 'skipped', 'ok'];
const HASH_TIMEOUT_MS = 120_000;

function finding({ check, severity, problem, measured, why, fix, command: text }) {
  return h('li.finding', { key: `${check} ${severity} ${problem}`, 'aria-label': `${check}: ${severity}` },
    h(`span.severity.${severity}`, null, icon(severity)),
    h('div', null,
      h('div.finding-title', null, h('h3', null, check), severity !== 'ok' && badge(severity, severity)),
      h('p', null, measured), why && h('p.muted', null, why), fix && h('p.muted', null, fix), text && command(text)));
}

/**
 * @param {AbortSignal} signal
 * @param {() => void} redraw
 */
export function createFindings(signal, redraw) {
  // Polling does not compare hashes, so the result of the last comparison replaces its "skipped" finding.
  let hashes;
  let message;
  let isComparing = false;

  async function compare() {
    if (isComparing) return;
    isComparing = true;
    redraw();
    try {
      const options = { signal, needsLeader: false, timeout: HASH_TIMEOUT_MS };
      const response = await call('inspection/overview', { compare_hashes: true }, options);
      hashes = response.findings.filter(({ check }) => check === 'hash');
      const title = `Hashes compared at ${timeOfDay(Date.now())}:`;
      message = () => notice('info', title, hashes.map(({ measured }) => measured).join('; '));
    } catch (error) {
      message = () => errorNotice(error);
    }
    isComparing = false;
    redraw();
  }

  /** @param {any[]} reported */
  function merge(reported) {
    if (!hashes) return reported;
    return [...reported.filter(({ check, severity }) => check !== 'hash' || severity !== 'skipped'), ...hashes]
      .sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
  }

  /** @param {any[]} reported */
  function render(reported) {
    const all = merge(reported);
    const [skipped, passed] = ['skipped', 'ok'].map(level => all.filter(({ severity }) => severity === level));
    const open = all.filter(({ severity }) => severity !== 'ok' && severity !== 'skipped');
    const action = button(isComparing ? 'Comparing…' : 'Compare hashes', compare,
      { 'aria-disabled': String(isComparing), title: 'Reads the whole store of every member' });
    return card('Findings', action,
      message?.(),
      open.length
        ? h('ul.findings', null, open.map(finding))
        : h('p.finding', null, h('span.severity.ok', null, icon('ok')), 'No problems were found.'),
      h('details.more-findings', null,
        h('summary', null, `${plural(passed.length, 'check')} passed, ${skipped.length} skipped`),
        h('ul.findings', null, [...passed, ...skipped].map(finding))));
  }

  return { merge, render };
}
