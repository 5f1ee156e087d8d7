// Shows the members of the cluster and their alarms.
import { call } from '../../core/api.js';
import { age, count, hexId, percent, plural, size } from '../../core/format.js';
import { confirmAction } from '../../ui/dialog.js';
import { h } from '../../ui/dom.js';
import { notice } from '../../ui/states.js';
import { badge, bar, button, card, muted, stat, table, toast } from '../../ui/widgets.js';

/** @import { Child } from '../../ui/dom.js' */

const ROLE_TONES = { leader: 'info', unreachable: 'error', unstarted: 'warning', unknown: 'warning' };
const ALARM_ADVICE = {
  NOSPACE: 'The cluster accepts only reads and deletes. Remove the cause that the findings name, or the alarm returns.',
  CORRUPT: 'The data of this member differs from the others. Replace the member before you disarm the alarm.',
};

const nameOf = member => member.name || hexId(member.id);
const quotaUsed = member => Number(member.quota_bytes) > 0 ? Number(member.size_bytes ?? 0) / member.quota_bytes : 0;
const isUp = member => ['leader', 'follower', 'arbiter', 'learner', 'replica'].includes(member.role);
const isReplica = member => member.assigned_role === 'replica';

/** @type {(all: any[], findings: any[]) => Child} */
export function summary(all, findings) {
  // Replicas are counted separately, because they neither vote nor limit the cluster's size.
  const [members, replicas] = [all.filter(member => !isReplica(member)), all.filter(isReplica)];
  const [errors, warnings] = ['error', 'warning'].map(level => findings.filter(f => f.severity === level).length);
  const [tone, health] = errors ? ['error', 'Unhealthy'] : warnings ? ['warning', 'Check warnings'] : ['ok', 'Healthy'];
  const leader = members.find(member => member.role === 'leader');
  const reachable = members.filter(isUp);
  const stalled = members.filter(member => member.stalled_stages).length;
  const fullest = members.reduce((a, b) => quotaUsed(b) > quotaUsed(a) ? b : a, reachable[0] ?? {});
  return h('div.stats', null,
    stat('Status', [h(`span.dot.${tone}`), health], `${plural(errors, 'error')}, ${plural(warnings, 'warning')}`),
    stat('Leader', leader ? nameOf(leader) : 'None', leader ? hexId(leader.id) : 'No member reports this role'),
    stat('Members up', `${reachable.length} of ${members.length}`,
      [reachable.length < members.length ? `${members.length - reachable.length} down`
        : stalled ? `${stalled} stalled` : replicas.length ? '' : 'All members respond',
      replicas.length && `${replicas.filter(isUp).length} of ${plural(replicas.length, 'replica')} up`,
      ].filter(Boolean).join(', ')),
    stat('Database size', size(fullest.size_bytes),
      quotaUsed(fullest) > 0 && `${percent(quotaUsed(fullest))} of the ${size(fullest.quota_bytes)} quota`));
}

/** Takes the place of the summary while this member gives no overview. */
export const unknownSummary = () => h('div.stats', null,
  ['Status', 'Leader', 'Members up', 'Database size'].map(label => stat(label, 'Unknown', 'No current report')));

/** @type {(members: any[], refresh: () => void) => Child} */
export function alarms(members, refresh) {
  const disarm = (member, alarm) => confirmAction(`Disarm the ${alarm} alarm?`,
    `This clears the alarm of ${nameOf(member)} but does not remove its cause. ${ALARM_ADVICE[alarm] ?? ''}`, 'Disarm',
    async () => {
      await call('maintenance/alarm', { action: 'DEACTIVATE', memberID: member.id, alarm });
      toast('The alarm was disarmed.');
      refresh();
    });
  return members.map(member => member.alarms?.map(alarm =>
    notice('error', `${alarm} alarm on ${nameOf(member)}.`, ALARM_ADVICE[alarm],
      button('Disarm', () => disarm(member, alarm), { 'aria-label': `Disarm ${alarm} on ${nameOf(member)}` }))));
}

function quota(member) {
  if (!(Number(member.quota_bytes) > 0)) return size(member.size_bytes);
  const used = quotaUsed(member);
  return h('div.gauge', null, h('span', null, size(member.size_bytes), muted(` of ${size(member.quota_bytes)}`)),
    bar(used, used >= 0.95 ? 'error' : used >= 0.8 ? 'warning' : 'info'));
}

/** Fills the Version, Lag and Size columns. The reason why values are unknown takes their place. */
function stateCells(member) {
  if (member.error && !member.size_bytes) {
    const reason = h('td', { colspan: member.version ? 2 : 3 }, h('div.detail.wrap', null, member.error));
    return member.version ? [member.version, reason] : [reason];
  }
  return [
    member.version ?? muted('–'),
    member.lag === undefined ? muted('–') : count(member.lag),
    [quota(member), member.error && h('div.detail.wrap', null, member.error)],
  ];
}

/** @type {(clusterId: string, members: any[]) => Child} */
export function membersCard(clusterId, members) {
  const columns = ['Member', 'Role', 'Client URLs', 'Version', '>Lag', 'Size', 'Alarms', 'Last backup'];
  return card('Members', muted(['Cluster ', h('code', null, hexId(clusterId))]),
    table('Members', columns, members.map(member => ({
      key: member.id,
      cells: [
        [h('strong', null, nameOf(member)), h('div.detail.mono', null, hexId(member.id))],
        [badge(member.role, isReplica(member) && !isUp(member) ? 'warning' : ROLE_TONES[member.role]),
          member.assigned_role && member.assigned_role !== member.role && h('div', null, badge(member.assigned_role)),
          member.stalled_stages && h('div', null, badge(`stalled: ${member.stalled_stages.join(', ')}`, 'error'))],
        member.client_urls?.map(url => h('div.mono', null, url)),
        ...stateCells(member),
        member.alarms?.map(alarm => badge(alarm, 'error')) ?? muted('None'),
        member.last_backup ? age(member.last_backup) : muted(member.error ? '–' : 'None'),
      ],
    }))));
}
