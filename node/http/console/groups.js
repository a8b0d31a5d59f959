// Consumer groups: the list, one group, and the changes to it.
import {NUMBER, PAGE, TIME, actions, atLeast, button, capped, change, column, commas, count, empty, erase, field, figure, filter, get, head, html, idOf, loaded,
  many, none, noneVisible, paged, paging, period, post, query, same, seconds, select, sentences, silent, sought, sum, textOf, topicLink, upTo, use, useActivity, useHistory, word,
  zone} from './common.js'
import {groupDeadLetters} from './dead.js'
import {ALERTS, LOSS_IN, LOST, STATUS, groupStatus} from './lag.js'
import {queues} from './queues.js'
import {needs} from './rights.js'
import {recordActions, running} from './skip.js'
import {holdOf} from './topic.js'

const OFFSETS_AT_ONCE = 2000
const SHARE_QUEUE = 0 // a kind of queue
const MEASURED_GROUPS_MAX = 10 // each costs a request
const HOLDS_SOUGHT_MAX = 10 // the same, for the topics of a group

const lagColumn = (title, key, format) => [title, 'n', g => atLeast(format, g[key], g['partial_' + key]), g => g[key] ?? g['partial_' + key]]
const lagColumns = (where = '') => [lagColumn('Lag' + where, 'lag', count), lagColumn('Time lag', 'lag_seconds', seconds)]

export const groupLink = g => html`<a href="#/groups/${idOf(g)}">${textOf(g, 'name')}</a>`

// The list has the lag of the last sample. Replace it with the current lag, as on the group's page.
function withCurrentLag(group, topic) {
  const {data, total, error} = use(`groups/:${idOf(group)}?limit=${PAGE}`)
  const offsets = data?.offsets.filter(p => !topic || p.topic === topic)
  return error || !offsets?.length || total > data.offsets.length ? group : {...group, lag: null, lag_seconds: null, ...sums(offsets)}
}

export const groupList = (answer, topic) => html`
  ${silent(answer)}
  ${loaded(answer, ({groups, total, nodes_silent}) => total ? [paged('Groups', [
    ['Name', '', g => html`<b>${groupLink(g)}</b>`, 'name'],
    column('State', '', 'state'),
    ['Topics', 'rest', g => commas(g.topics.map(topicLink))],
    STATUS, ALERTS, ...lagColumns(topic && ' on this topic'), LOST,
    ['Dead letters', 'n', g => g.dead_letters > 0 ? html`<a class="link" href="#/groups/${idOf(g)}/dead">${count(g.dead_letters)}</a>` : count(g.dead_letters), 'dead_letters'],
  ], total > MEASURED_GROUPS_MAX ? groups : groups.map(g => withCurrentLag(g, topic)), total),
  total > MEASURED_GROUPS_MAX && html`<p class="soft apart">Lag is sampled every 10 s. Open a group for its current lag.</p>`] : !nodes_silent &&
    (noneVisible('group') || empty('No consumer groups', 'A group appears when a consumer joins it:', `cairn consume --topic ${word(topic ?? 'orders')} --group billing`)))}
  ${same('cairn group list')}`

export function groups({q}) {
  const answer = useActivity('groups', query({contains: sought()}))
  const sentence = ({total, nodes_silent}) => nodes_silent && !total ? 'Status unknown.'
    : many(total, q.find ? 'matching group' : 'group') + '.'
  return html`${head('Consumer groups', answer, sentence)}${filter('Name contains')}${groupList(answer)}`
}

// By partition: the offset of the first record at or after a time, or else the end. -2 is the beginning, -1 the end.
export async function offsetsAt(topic, ms) {
  const ask = async at => (await get(`topics/${topic}/offsets?timestamp_ms=${at}`)).partitions
  const ends = ms >= 0 && await ask(-1) // first, so that no record between the two questions is skipped
  return (await ask(ms)).map((p, i) => p.offset ?? ends[i].offset)
}

// [the choice, its title, its input, the option of the command]
const TARGETS = [['earliest', 'Earliest', null, '--to-earliest'], ['latest', 'Latest', null, '--to-latest'],
  ['time', 'Timestamp', [`Time, ${zone}`, TIME], '--time'],
  ['offset', 'Offset', ['Offset', NUMBER], '--to-offset'],
  ['shift', 'Shift by', ['Offsets (negative to rewind)', html`type="number"`], '--shift-by']]

async function planReset(offsets, to, value) {
  const plan = []
  for (const topic of new Set(offsets.map(p => p.topic))) {
    const [{topics: [{id}]}, starts, ends, times] = await Promise.all([get('activity/topics?name=' + topic),
      offsetsAt(topic, -2), offsetsAt(topic, -1), to === 'time' && offsetsAt(topic, Math.max(0, +new Date(value)))])
    const known = new Map(offsets.filter(p => p.topic === topic).map(p => [p.partition, p.committed]))
    // The group has no offset in a partition that was added while it was stopped.
    const partitions = to === 'shift' || to === 'retry' ? known.keys() : ends.keys()
    for (const partition of partitions) {
      const committed = known.get(partition)
      const within = offset => Math.max(starts[partition], Math.min(offset, ends[partition])), from = within(committed ?? 0)
      const offset = within({earliest: 0, latest: Infinity, time: times[partition], offset: +value, retry: +value, shift: from + +value}[to])
      plan.push({topic, by: offset - from, isNew: committed == null, changes: offset !== committed, item: {topic_id: id, partition, offset}})
    }
  }
  return plan
}

const committed = g => g.offsets.map(p => p.committed).join()

// What a reset or a deletion means for retries and dead letters.
const previewRetries = (id, g, request) => post(`groups/:${id}/offsets/preview`, request)
  .catch(() => ({warnings: hasRetries(g) ? ['retries and dead letters could not be counted, and may deliver records once more'] : []}))
const hasRetries = g => !!g.dead_topic || !!g.queues?.some(q => q.kind !== SHARE_QUEUE)

const mayRead = async name => (await get('rights?' + query({resource: 'topic', name}))).operations.includes('read')

// A reset of all topics also moves GROUP.retry, by the rules of cmd_reset.c. Returns the plan and its preview.
async function withRetryTopic(id, g, retry, plan, to, value) {
  const preview = (rows, rewind) => previewRetries(id, g, {...rewind && {rewind},
    offsets: rows.map(({topic, item: {partition, offset}}) => ({topic, partition, offset}))})
  const offsets = g.offsets.filter(p => p.topic === retry), back = plan.some(p => p.by < 0)
  if (!offsets.length || to === 'offset' || to === 'shift' || !await mayRead(retry)) return [plan, await preview(plan)]
  if (to === 'latest' || to === 'time' && !back && (plan.some(p => !p.isNew && p.by > 1) || new Date(value) > Date.now())) {
    const all = [...plan, ...await planReset(offsets, to, value)], retries = await preview(all)
    if (g.queues?.some(q => q.kind !== SHARE_QUEUE && q.delayed > 0)) retries.warnings.push('retries that are not due yet are not skipped')
    return [all, retries]
  }
  const retries = await preview(plan, {since_ms: to === 'time' ? Math.max(0, +new Date(value)) : 0})
  if (!retries.retry_offsets_complete) retries.warnings.push(`records that came as retries may not be replayed, because ${retry} could not be searched`)
  const rewound = await Promise.all((retries.retry_offsets ?? []).map(o => planReset(offsets.filter(p => p.partition === o.partition), 'retry', o.offset)))
  return [[...plan, ...rewound.flat()], retries]
}

const ALL_TOPICS = '*', UNCHOSEN = ['', 'Choose…']

// Nothing is preselected, because any default would skip or repeat records.
const reset = ({id, name}, choices = []) => change({
  title: `Reset offsets of group "${name}"`,
  verb: 'Reset',
  values: {to: '', topic: ''},
  fields(v) {
    const input = TARGETS.find(([to]) => to === v.to)?.[2]
    return [select('Topic', 'topic', v.topic, [UNCHOSEN, ...choices.map(topic => [topic]), [ALL_TOPICS, 'All topics']]),
      select('Reset to', 'to', v.to, [UNCHOSEN, ...TARGETS]),
      input && field(input[0], v.to, v[v.to], input[1])]
  },
  async preview({to, topic: choice, [to]: value}) {
    const [, , input, option] = TARGETS.find(target => target[0] === to) ?? [], topic = choice !== ALL_TOPICS && choice
    const g = await get('groups/:' + id), own = g.offsets.filter(p => p.topic !== name + '.failed') // the nodes read that one
    choices = [...new Set(own.map(p => p.topic))]
    if (!choice || !to || input && !value) return {}
    const retry = hasRetries(g) && name + '.retry'
    const chosen = await planReset(own.filter(p => topic ? p.topic === topic : p.topic !== retry), to, value)
    const [plan, retries] = await withRetryTopic(id, g, !topic && retry, chosen, to, value)
    const topics = [...new Set(plan.map(p => p.topic))], readable = await Promise.all(topics.map(mayRead))
    const forbidden = topics.find((_, i) => !readable[i])
    const skips = sum(plan, p => Math.max(0, p.by)), items = plan.filter(p => p.changes).map(p => p.item)
    return {
      facts: [['Reprocessed', upTo(sum(plan, p => Math.max(0, -p.by)))], ['Skipped', upTo(skips)],
        ['Partitions', `${count(items.length)} of ${count(plan.length)} change`],
        ...retry ? [['Waiting retries', count(retries.waiting_retries)], ['Open dead letters', count(retries.dead_letters)]] : [],
        ...retry && !topic && !plan.some(p => p.topic === retry) ? [['Not reset', retry]] : []],
      warning: sentences(retries.warnings),
      obstacle: g.protocol_type === 'share' ? 'A share group has no committed offsets.' : running(g) ||
        (forbidden && `You need the permission "read" on topic "${forbidden}".`) || (!items.length && 'No offset would change.'),
      waits: g.members.length > 0,
      confirm: name,
      command: `cairn group reset-offsets ${word(name)} ${topic ? '--topic ' + word(topic) : '--all-topics'} ${option}${
        input ? ' ' + (to === 'time' ? new Date(value).toJSON() : +value) : ''} --no-dry-run`,
      async run() {
        if (committed(await get('groups/:' + id)) !== committed(g)) throw new Error('The group has committed new offsets, so nothing was changed')
        while (items.length) {
          const failed = (await post(`groups/:${id}/offsets`, {offsets: items.splice(0, OFFSETS_AT_ONCE)})).offsets.find(p => p.error)
          if (failed) throw new Error(`Not all offsets were set. Partition ${failed.partition}: ${failed.error}`)
        }
        return `Reset the offsets of "${name}".`
      },
    }
  },
})

// In the form of activity/groups.
function sums(offsets) {
  const lag = sum(offsets, p => p.lag), lag_seconds = Math.max(0, ...offsets.map(p => p.lag_seconds))
  return offsets.every(p => p.lag != null) ? {lag, lag_seconds} : {partial_lag: lag, partial_lag_seconds: lag_seconds}
}

const deleteGroup = ({id, name}) => erase('group', name, 'groups/:' + id, 'group', async () => {
  const g = await get('groups/:' + id), retries = await previewRetries(id, g, {delete_group: true})
  return {
    identity: `offsets ${committed(g)}`,
    warning: sentences(retries.warnings),
    facts: [['Committed offsets', count(g.offsets.filter(p => p.committed != null).length)],
      ['Lag', atLeast(count, sums(g.offsets).lag, sums(g.offsets).partial_lag)],
      hasRetries(g) && ['Open dead letters', count(retries.dead_letters)],
      ['Not counted', 'Topics that you cannot describe'], ['If it rejoins', 'It starts according to auto.offset.reset']],
    obstacle: running(g),
  }
}, '#/groups')

// Of a streams group. The members of one process are the threads of an instance.
function tasks(members) {
  const instances = [...new Set(members.map(m => textOf(m, 'process')))].map(process => {
    const threads = members.filter(m => textOf(m, 'process') === process)
    return {process, threads: threads.length, active: threads.flatMap(m => m.active_tasks), standby: threads.flatMap(m => m.standby_tasks)}
  })
  const list = (title, key) => [title, 'rest', i => i[key].join(', ') || none('none'), i => i[key].length]
  return html`<h2>Tasks</h2>${capped('Tasks', [column('Process ID', 'mono', 'process'), column('Threads', 'n', 'threads'),
    list('Active tasks', 'active'), list('Standby tasks', 'standby')], instances)}`
}

const holds = g => [...new Set(g.offsets.map(p => p.topic))].slice(0, HOLDS_SOUGHT_MAX).map(holdOf)

const isStuck = p => p.status === 'stalled' || p.status === 'stopped'

function details(at, {members, offsets, protocol_type}, total) {
  const isShare = protocol_type === 'share'
  const owners = new Map(members.flatMap(m => m.partitions.map(p => [`${p.topic}/${p.partition}`, textOf(m, 'client_id')])))
  const owner = p => owners.get(`${p.topic}/${p.partition}`)
  return html`<h2>Offsets</h2>${paged('Offsets', [
    ['Partition', '', p => html`<a href="#/topics/${p.topic}?${query({partition: p.partition, from_offset: p.committed, oldest_first: true})}">${p.topic}/${p.partition}</a>`,
      p => `${p.topic}/${p.partition}`],
    ...isShare ? [] : [['Consumer', '', p => owner(p) ?? none('none'), owner]],
    [isShare ? 'First unfinished offset' : 'Committed offset', 'n mono', p => p.committed ?? none('none'), 'committed'],
    column('End offset', 'n mono', 'end'),
    STATUS, ...lagColumns(), LOSS_IN, LOST,
    ...!isShare && offsets.some(isStuck) ? [actions(p => isStuck(p) && recordActions(at, p))] : [],
  ], offsets, total)}<div>${members.length > 0 && html`<h2>Members</h2>${capped('Members', [
    ['Client ID', '', m => textOf(m, 'client_id'), 'client_id'],
    ['Host', 'mono', m => m.host.replace('/', ''), 'host'],
    ['Member ID', 'mono', m => textOf(m, 'instance') || textOf(m, 'id')],
    ['Partitions', 'n', m => count(m.partitions.length), m => m.partitions.length],
  ], members)}`}</div><div>${members.some(m => m.active_tasks) && tasks(members)}</div>`
}

// The sums over all partitions: from the page if it has them all, and else from the last sample.
function totals({data, total}, id) {
  if (!data) return {}
  return total > data.offsets.length || !total ? use('activity/groups?name=' + id).data?.groups[0] ?? {} : sums(data.offsets)
}

export function group(at) {
  if (at.tab === 'dead') return groupDeadLetters(at)
  const answer = use(`groups/:${at.id}?${paging()}`), past = useHistory('group=' + at.id), all = totals(answer, at.id)
  const left = answer.error?.answer // by a deleted group
  const isPartial = all.lag == null && all.partial_lag > 0, isShare = answer.data?.protocol_type === 'share'
  const [lag, age] = isPartial ? [all.partial_lag, all.partial_lag_seconds] : [all.lag, all.lag_seconds]
  const sentence = g => `${isShare ? 'Share group. ' : g.group_protocol === 'streams' ? 'Streams group. ' : ''}${g.state}, ${many(g.members.length, 'member')}. Lag: ${
    isPartial ? 'at least ' : ''}${lag == null ? 'unknown' : many(lag, 'offset')}.`
  return html`${head(at.name, answer, sentence, [period(), !isShare && button('Reset offsets…', needs('read', 'group', at.name, () => reset(at))), button('Delete…', needs('delete', 'group', at.name, () => deleteGroup(at)))])}
    <div class="panel tiles apart">${figure('Lag', past, 'lag', count, {value: count(lag), number: lag, isPartial})}
      ${figure('Time lag', past, 'lag_seconds', seconds, {value: seconds(age), number: age, isPartial})}</div>
    ${left?.account ? groupStatus(at, {...left, offsets: []}) : loaded(answer, g => [groupStatus(at, g), html`<div>${holds(g)}</div><div>${queues(at, g)}</div>`, details(at, g, answer.total)])}${same('cairn group describe ' + word(at.name))}`
}
