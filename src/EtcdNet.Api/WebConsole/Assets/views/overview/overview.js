// The Overview view: the state of the cluster at a glance.
import { call } from '../../core/api.js';
import { fill, h } from '../../ui/dom.js';
import { live } from '../../ui/states.js';
import { pageHeader } from '../../ui/widgets.js';
import { trackActivity } from './activity.js';
import { createFindings } from './findings.js';
import { alarms, membersCard, summary, unknownSummary } from './members.js';

const POLL_MS = 3000;
const TIMEOUT_MS = 20_000;

/** @type {import('../../shell/pages.js').View} */
export function showOverview(root, signal) {
  const redraw = () => view.redraw();
  const charts = trackActivity(signal, redraw);
  const findings = createFindings(signal, redraw);
  const load = () => call('inspection/overview', {}, { signal, needsLeader: false, timeout: TIMEOUT_MS });
  const view = live(signal, POLL_MS, load, ({ cluster_id, members = [], findings: reported = [] }, isStale) => {
    const merged = findings.merge(reported);
    const activity = h('div.charts', null, charts());
    const state = [membersCard(cluster_id, members), findings.render(reported)];
    return [
      alarms(members, view.refresh),
      isStale ? unknownSummary() : summary(members, merged),
      // Errors are more urgent than the charts.
      merged.some(({ severity }) => severity === 'error') ? [state, activity] : [activity, state],
    ];
  });
  fill(root, pageHeader('Overview', 'The health of the cluster and the activity of this member.'), view.element);
}
