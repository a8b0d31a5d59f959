// Consumer groups: the list, one group, and the changes to it.
import {get, idOf, post, query, remove, textOf} from './api.js'
import {change} from './change.js'
import {figure, period, useHistory} from './chart.js'
import {count, many, plain, seconds, sum, word, zone} from './format.js'
import {html} from './html.js'
import {PAGE, button, commas, empty, field, filter, head, loaded, none, note, pager, paging, same, skipped, table, topicLink} from './parts.js'
import {use} from './view.js'

const OFFSETS_AT_ONCE = 2000
const STATES = {Empty: 'no members', Stable: 'reads'}

export const groupLink = g => html`<a href="#/groups/${idOf(g)}">${textOf(g, 'name')}</a>`

export const groupList = (answer, topic = 'orders') => html`
  ${note(answer.data?.nodes_silent > 0 && `No answer from ${many(answer.data.nodes_silent, 'node')}, so groups may be missing.`)}
  ${loaded(answer, ({groups, total, nodes_silent}) => total ? html`${table('Groups', [
    ['Name', '', g => html`<b>${groupLink(g)}</b>`],
    ['State', 'wide', g => STATES[g.state] ?? 'rebalances'],
    ['Topics', 'wide rest', g => commas(g.topics.map(topicLink))],
    ['Records behind', 'n', g => count(g.lag)],
    ['Time behind', 'n', g => seconds(g.lag_seconds)],
  ], groups)}${pager(total)}` : !nodes_silent &&
    empty('No groups here', 'A group appears when a consumer joins it:', `cairn consume --topic ${word(topic)} --group billing`))}
  ${same('cairn group list')}`

export function groups({q}) {
  const answer = use(`activity/groups?${paging()}&${query({contains: q.find})}`)
  const sentence = ({total, nodes_silent, groups: [first]}) => nodes_silent && !total ? 'Which groups there are is not known.'
    : `The cluster has ${nodes_silent ? 'at least ' : ''}${many(total, 'group')}${q.find ? ` with “${q.find}” in the name` : ''}.` +
      (first?.lag > 0 && !skipped() ? ` “${textOf(first, 'name')}” is furthest behind, by ${seconds(first.lag_seconds)}.` : '')
  return html`${head('Groups', answer, sentence)}${filter('Name contains')}${groupList(answer)}`
}

// By partition: the offset of the first record at or after a time, or else the end. -2 is the beginning, -1 the end.
export async function offsetsAt(topic, ms) {
  const ask = async at => (await get(`topics/${topic}/offsets?timestamp_ms=${at}`)).partitions
  const ends = ms >= 0 && await ask(-1) // first, so that no record between the two questions is skipped
  return (await ask(ms)).map((p, i) => p.offset ?? ends[i].offset)
}

// [the choice, its title, its input, the option of the command]
const TARGETS = [['earliest', 'The oldest record', null, '--to-earliest'], ['latest', 'The end', null, '--to-latest'],
  ['time', 'A time', [`Time, ${zone}`, html`type="datetime-local" step="1"`], '--to-datetime'],
  ['offset', 'An offset', ['Offset', html`type="number" min="0"`], '--to-offset'],
  ['shift', 'Some records back or on', ['Records; negative: back', html`type="number"`], '--shift-by']]

async function planReset(offsets, to, value) {
  const plan = []
  for (const topic of new Set(offsets.map(p => p.topic))) {
    const [{topics: [{id}]}, starts, ends, times] = await Promise.all([get('activity/topics?name=' + topic),
      offsetsAt(topic, -2), offsetsAt(topic, -1), to === 'time' && offsetsAt(topic, Math.max(0, +new Date(value)))])
    for (const {partition, committed} of offsets.filter(p => p.topic === topic)) {
      const within = offset => Math.max(starts[partition], Math.min(offset, ends[partition])), from = within(committed ?? 0)
      const offset = within({earliest: 0, latest: Infinity, time: times[partition], offset: +value, shift: from + +value}[to])
      plan.push({by: offset - from, changes: offset !== committed, item: {topic_id: id, partition, offset}})
    }
  }
  return plan
}

const running = g => g.members.length > 0 && `Stop its ${many(g.members.length, 'member')} first: ${
  g.members.slice(0, 5).map(m => `${textOf(m, 'client_id')} at ${m.host.replace('/', '')}`).join(', ')}.`
const committed = g => g.offsets.map(p => p.committed).join()

const reset = ({id, name}) => change({
  title: `Reset the offsets of ${name}`,
  verb: 'Reset',
  values: {to: 'earliest', topic: ''},
  fields(v) {
    const input = TARGETS.find(([to]) => to === v.to)[2]
    return html`${field('Topic', 'topic', v.topic, html`placeholder="all that it reads"`)}<label>Go on at<select name="to">${
      TARGETS.map(([to, title]) => html`<option value="${to}">${title}</option>`)}</select></label>${input && field(input[0], v.to, v[v.to], input[1])}`
  },
  async preview({to, topic, [to]: value}) {
    const [, , input, option] = TARGETS.find(target => target[0] === to)
    if (input && !value) return {}
    const g = await get('groups/:' + id), own = g.offsets.filter(p => p.topic !== name + '.failed') // the nodes read that one
    const plan = await planReset(own.filter(p => !topic || p.topic === topic), to, value)
    const skips = sum(plan, p => Math.max(0, p.by)), items = plan.filter(p => p.changes).map(p => p.item)
    return {
      facts: [['Read again', many(sum(plan, p => Math.max(0, -p.by)), 'record')], ['Skipped', many(skips, 'record')],
        ['Partitions', `${count(items.length)} of ${count(plan.length)} change`]],
      obstacle: g.protocol_type === 'share' ? 'A share group has no committed offsets.' : running(g) || (!items.length && 'No offset would change.'),
      confirm: skips > 0 && name,
      command: `cairn group reset-offsets ${word(name)} ${topic ? '--topic ' + word(topic) : '--all-topics'} ${option}${
        input ? ' ' + (to === 'time' ? new Date(value).toJSON() : +value) : ''} --execute`,
      async run() {
        if (committed(await get('groups/:' + id)) !== committed(g)) throw new Error('The group has read on. Nothing was changed: look again')
        while (items.length) {
          const failed = (await post(`groups/:${id}/offsets`, {offsets: items.splice(0, OFFSETS_AT_ONCE)})).offsets.find(p => p.error)
          if (failed) throw new Error(`Not all offsets were set. Partition ${failed.partition}: ${failed.error}`)
        }
        return `Reset the offsets of ${name}.`
      },
    }
  },
})

const erase = ({id, name}) => change({
  title: `Delete the group ${name}`,
  verb: 'Delete',
  async preview() {
    const g = await get('groups/:' + id)
    return {
      facts: [['Offsets lost', count(g.offsets.filter(p => p.committed != null).length)],
        ['Unread records', count(g.offsets.some(p => p.lag == null) ? null : sum(g.offsets, p => p.lag))],
        ['Not counted', 'Topics that you may not see'],
        ['If it returns', 'It reads all again, or skips to the end, as its auto.offset.reset says']],
      obstacle: running(g),
      confirm: name,
      command: 'cairn group delete ' + word(name),
      async run() {
        await remove('groups/:' + id)
        location.hash = '#/groups'
        return `Deleted ${name}.`
      },
    }
  },
})

function details({members, offsets}, total) {
  const owners = new Map(members.flatMap(m => m.partitions.map(p => [`${p.topic}/${p.partition}`, textOf(m, 'client_id')])))
  const shown = members.length > PAGE ? members.slice(skipped(), skipped() + PAGE) : members
  return html`<h2>Offsets</h2>${table('Offsets', [
    ['Partition', '', p => html`<a href="#/topics/${p.topic}?${query({partition: p.partition, from_offset: p.committed, oldest_first: true})}">${p.topic}/${p.partition}</a>`],
    ['Member', 'wide', p => owners.get(`${p.topic}/${p.partition}`) ?? none('none')],
    ['Committed', 'n mono wide', p => p.committed ?? none('nothing')],
    ['End', 'n mono wide', p => plain(p.end)],
    ['Records behind', 'n', p => count(p.lag)],
    ['Time behind', 'n', p => seconds(p.lag_seconds)],
  ], offsets)}<div>${shown.length > 0 && html`<h2>Members</h2>${table('Members', [
    ['Client', '', m => textOf(m, 'client_id')],
    ['Host', 'mono', m => m.host.replace('/', '')],
    ['Member', 'mono wide', m => textOf(m, 'instance') || textOf(m, 'id')],
    ['Partitions', 'n', m => count(m.partitions.length)],
  ], shown)}`}</div>${pager(Math.max(total, members.length))}`
}

// The sums over all partitions: from the page if it has them all, and else from the last sample.
function totals({data, total}, id) {
  if (!data) return {}
  if (total > data.offsets.length || !total) return use('activity/groups?name=' + id).data?.groups[0] ?? {}
  if (data.offsets.some(p => p.lag == null)) return {}
  return {lag: sum(data.offsets, p => p.lag), lag_seconds: Math.max(...data.offsets.map(p => p.lag_seconds))}
}

export function group(at) {
  const answer = use(`groups/:${at.id}?${paging()}`), past = useHistory('group=' + at.id), {lag, lag_seconds} = totals(answer, at.id)
  const sentence = g => `It has ${many(g.members.length, 'member')}${STATES[g.state] ? '' : ', rebalances,'} and ${
    lag == null ? 'its lag is not known' : lag ? `is ${many(lag, 'record')} behind` : 'has read everything'}.`
  return html`${head(at.name, answer, sentence, [period(), button('Reset offsets…', () => reset(at)), button('Delete…', () => erase(at))])}
    <div class="panel tiles apart">${figure('Records behind', past, 'lag', count, count(lag))}
      ${figure('Time behind', past, 'lag_seconds', seconds, seconds(lag_seconds))}</div>
    ${loaded(answer, g => details(g, answer.total))}${same('cairn group describe ' + word(at.name))}`
}
