// The status of a consumer group and of its partitions, and its account.
import {button, change, column, count, dot, durationField, field, html, many, none, note, post, query, seconds, textOf, tile, time, use, withUnit, word, zone} from './common.js'
import {needs} from './rights.js'
import {recordActions} from './skip.js'

const STATUSES = {
  keeping_up: ['ok', 'Keeping up'],
  waiting: ['warning', 'Waiting for a transaction'],
  catching_up: ['ok', 'Catching up'],
  falling_behind: ['warning', 'Falling behind'],
  failing: ['error', 'Failing'],
  stopped: ['', 'Stopped'],
  stalled: ['error', 'Stalled'],
}
const STALLS_SHOWN = 3
const WARNINGS = {
  group_lag_objective: 'The group misses its lag objective.',
  group_failing: 'Its recent records fail, and wait for another attempt or become dead letters.',
  group_retries_unread: 'Nobody reads its retry topic.',
  group_retries_stopped: 'Failed records are neither retried nor moved to a dead-letter topic.',
  group_topic_unread: 'Its members no longer read one of its topics, probably for lack of permission.',
  group_dead_letters_expiring: 'Retention will soon delete open dead letters.',
}

function statusOf({status, catch_up_seconds, needs_attention}) {
  if (!STATUSES[status]) return none('unknown')
  const [state, text] = STATUSES[status]
  const eta = catch_up_seconds != null ? ` (${seconds(catch_up_seconds)} left)` : ''
  return dot(needs_attention && state !== 'error' ? 'warning' : state, text + eta)
}

export const STATUS = ['Status', '', statusOf, 'status']
const alerts = g => [g.objective_seconds > 0 && html`<span class="tag">watched</span> `, g.muted && html`<span class="tag warning">muted</span>`]
export const ALERTS = ['Alerts', '', alerts, g => (g.objective_seconds > 0) + 2 * g.muted]
export const LOST = ['Lost', 'n', g => html`${count(g.lost_records)}${g.lost_is_lower_bound ? '+' : ''}`, 'lost_records']
export const LOSS_IN = column('Deleted unread in', 'n', 'loss_in_seconds', s => s == null ? none('none') : seconds(s))

const acknowledge = ({id, name}, lost) => change({
  title: `Acknowledge the lost records of group "${name}"`,
  verb: 'Acknowledge',
  preview: async () => ({
    facts: [['Lost or dropped', many(lost, 'record')], ['Effect', 'The count is cleared. No record comes back.']],
    command: `cairn group lag ${word(name)} --acknowledge`,
    async run() {
      const {acknowledged_records} = await post(`groups/:${id}/lag/acknowledge`, {})
      return `Acknowledged the loss of ${many(acknowledged_records, 'record')}.`
    },
  }),
})

const setObjective = ({name}, now) => change({
  title: `Lag objective of group "${name}"`,
  verb: 'Save',
  values: {group: name, value: String(now || 300)},
  fields: v => [field('Group, or a prefix with *', 'group', v.group), durationField('Seconds (0: none)', 'value', v.value)],
  async preview({group, value}) {
    const key = `group.${group}.lag.objective.seconds`, changes = {[key]: value}
    await post('configs', {changes, validate_only: true})
    return {
      facts: [['Alert', /[1-9]/.test(value) ? `When a record has been due for more than ${withUnit(value, ' s')}` : 'No objective of its own']],
      command: 'cairn config alter ' + word(`${key}=${value}`),
      run: () => post('configs', {changes}).then(() => 'Changed the lag objective.'),
    }
  },
})

function stall(at, g, p) {
  const {topic, partition, committed, stalled_seconds, member} = p
  const where = committed != null ? `at offset ${committed}` : 'without a commit'
  const who = member ? `member ${member.id ?? ''} on host ${member.host.replace('/', '')}` : 'it is assigned to no member'
  return note(html`${topic}/${partition} has been stalled for ${seconds(stalled_seconds)} ${where}: ${who}.
    ${g.protocol_type !== 'share' && recordActions(at, p)}`, 'bad')
}

// The list has the oldest transaction first, and only those that the user may describe.
function transactionWait({topic, partition, status}) {
  const place = `${topic}/${partition}`, t = use('transactions?all=false').data?.transactions.find(t => t.partitions.includes(place))
  return note(html`${place} waits for ${t ? html`the transaction <a href="#/transactions?${query({find: textOf(t, 'id')})}">${textOf(t, 'id')}</a>,
    which has been open for ${seconds(t.open_ms / 1000)} (timeout ${seconds(t.timeout_ms / 1000)})`
    : html`<a href="#/transactions">an open transaction</a>`}.`, status === 'stalled' ? 'bad' : status === 'keeping_up' && 'info')
}

// Only a group that has more than unread records needs it.
function account({id}, a) {
  if (!a || !(a.retrying_records + a.dead_letters + a.dropped_records + a.lost_records)) return ''
  const states = [['Unread', a.unread_records, 'No attempt has ended yet'], ['Retrying', a.retrying_records, 'They wait for another attempt'],
    [html`<a href="#/groups/${id}/dead">Open dead letters</a>`, a.dead_letters, a.dead_letter_age_seconds != null ? `The oldest is ${seconds(a.dead_letter_age_seconds)} old` : 'Neither redriven nor discarded'],
    ['Dropped or lost', a.dropped_records + a.lost_records, `${count(a.dropped_records)} dropped, ${count(a.lost_records)} lost`]]
  return html`<h2>Account</h2><div class="panel tiles figures">${states.map(([title, n, text]) =>
    tile(title, count(n), !a.complete, html`<p class="soft">${text}</p>`))}</div>`
}

// `g` is the group's document. Its status covers all partitions, also those on other pages.
export function groupStatus(at, g) {
  if (!g.status) return ''
  const settings = [g.objective_seconds > 0 && ` Lag objective: ${seconds(g.objective_seconds)}.`, g.muted && ` Warnings are muted${g.muted_until_ms > 0 ? ` until ${time(g.muted_until_ms)} ${zone}` : ''}.`]
  const letters = g.account?.lost_dead_letters ?? 0, dropped = g.account?.dropped_records ?? 0
  const findings = [...g.alarms, ...g.notes ?? []]
  const uncounted = !g.account?.complete && findings.some(code => ['group_lost_records', 'group_dead_letters_lost'].includes(code))
  const losses = [uncounted && 'Records may have been lost that are not counted.', g.lost_records > letters && `Deleted before the group committed them: ${many(g.lost_records - letters, 'record')}.`,
    g.lost_records > letters && g.lost_is_lower_bound && 'That is a lower bound. It includes the records that a consumer then skipped, as far as known.',
    letters > 0 && `Deleted while open: ${many(letters, 'dead letter')}.`,
    dropped > 0 && `Dropped without a dead letter: ${many(dropped, 'record')}.`].filter(Boolean).join(' ')
  return html`<p>Status: ${statusOf(g)}.${settings.filter(Boolean).join('')}
      ${button('Set lag objective…', needs('alter-configs', 'group', at.name, () => setObjective(at, g.objective_seconds)))}</p>
    ${note(losses && html`${losses}
      ${button('Acknowledge…', needs('read', 'group', at.name, () => acknowledge(at, g.lost_records + dropped)))}`, 'bad')}
    ${note(g.alarms.includes('group_retention_risk') && `Retention may delete unread records in ${seconds(g.loss_in_seconds)}.`)}
    ${note(findings.map(code => WARNINGS[code]).filter(Boolean).join(' '))}
    ${note(g.topics_hidden && 'The group also reads topics that you may not describe. Their lag is missing.')}
    <div>${g.offsets.filter(p => p.waits_for_transaction).slice(0, STALLS_SHOWN).map(transactionWait)}</div>
    <div>${g.offsets.filter(p => p.status === 'stalled' && !p.waits_for_transaction).slice(0, STALLS_SHOWN).map(p => stall(at, g, p))}</div>
    <div>${account(at, g.account)}</div>`
}
