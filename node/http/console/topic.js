// One topic: its tabs, and the changes to it.
import {get, post, remove, textOf} from './api.js'
import {change} from './change.js'
import {figure, period, useHistory} from './chart.js'
import {deadLetters} from './dead.js'
import {bytes, count, many, plain, rate, sum, time, word, zone} from './format.js'
import {groupList, offsetsAt} from './groups.js'
import {html} from './html.js'
import {actions, button, dot, empty, field, head, loaded, none, pager, paging, same, table} from './parts.js'
import {records} from './records.js'
import {subject} from './schemas.js'
import {kept} from './topics.js'
import {use} from './view.js'

const figuresOf = async id => (await get('activity/topics?name=' + id)).topics[0] ?? Promise.reject(new Error('The topic is gone'))

async function readers(id) {
  const {groups, total, nodes_silent} = await get('activity/groups?limit=8&reads=' + id)
  return ['Readers that you may see', [...groups.map(g => textOf(g, 'name') + (g.lag ? ` (${count(g.lag)} unread)` : '')),
    total > groups.length && `${total - groups.length} more`, nodes_silent && 'not all are known'].filter(Boolean).join(', ') || 'None']
}

const erase = ({id, name}) => change({
  title: `Delete the topic ${name}`,
  verb: 'Delete',
  async preview() {
    const t = await figuresOf(id)
    return {
      facts: [['Records lost', count(t.records)], ['Size', bytes(t.bytes)], ['Written now', rate(t.bytes_per_s)], await readers(id)],
      confirm: name,
      command: `cairn topic delete ${word(name)}`,
      async run() {
        await remove('topics/' + id)
        location.hash = '#/topics'
        return `Deleted ${name}.`
      },
    }
  },
})

const grow = ({id, name}, now) => change({
  title: `Add partitions to ${name}`,
  verb: 'Add',
  values: {partitions: now + 1},
  fields: v => field('Partitions afterwards', 'partitions', v.partitions, html`type="number"`),
  preview: async ({partitions}) => ({
    facts: [['Partitions', `${now} → ${+partitions}`], ['Bytes moved', 'None'], await readers(id)],
    obstacle: partitions <= now && 'The number of partitions can only grow.',
    warning: 'Most keys get another partition. Their new records may be read before their old ones.',
    command: `cairn topic alter ${word(name)} --partitions ${+partitions}`,
    run: () => post(`topics/${id}/partitions`, {partitions}).then(() => `${name} has ${partitions} partitions.`),
  }),
})

// What a config would delete. null: nothing, also not later.
async function loss(id, key, value) {
  if (!/^(retention\.|cleanup\.policy)|compact|\.retention\./.test(key) || value === '-1') return null
  if (key === 'retention.ms' && /^\d+$/.test(value)) {
    const [starts, cuts] = await Promise.all([offsetsAt(id, -2), offsetsAt(id, Math.max(0, Date.now() - value))])
    return `Up to ${many(sum(cuts, n => n) - sum(starts, n => n), 'record')} now, from before ${time(Math.max(0, Date.now() - value))}`
  }
  if (key === 'retention.bytes' && /^\d+$/.test(value)) {
    const {partitions} = await get('topics/' + id), over = sum(partitions, p => Math.max(0, p.bytes - value))
    return partitions.some(p => p.bytes == null) ? bytes(null) : `Up to ${bytes(over)} of the oldest records now`
  }
  return 'Not known: this config decides which records go'
}

const configure = ({id, name}, configs, first) => change({
  title: `Change a config of ${name}`,
  verb: 'Change',
  values: {key: first, value: configs[first] ?? ''},
  fields: v => [field('Config', 'key', v.key), field('Value', 'value', v.value, html`placeholder="the default"`)],
  async preview(v) {
    const key = v.key.trim(), value = v.value.trim()
    if (value === (configs[key] ?? '')) return {}
    const lost = await loss(id, key, value)
    return {
      facts: [[key, `${configs[key] ?? 'the default'} → ${value || 'the default'}`], ['Deleted', lost ?? 'Nothing'], await readers(id)],
      confirm: lost && name,
      command: `cairn topic alter ${word(name)} --config ${word(`${key}=${value}`)}`,
      run: () => post(`topics/${id}/configs`, {configs: {[key]: value}}).then(() => `Changed ${key}.`),
    }
  },
})

function partitions({id, name}) {
  const answer = use(`topics/${id}?${paging()}`)
  return html`<div class="row">${period()}</div>
    <div class="panel tiles apart">${figure('Written', useHistory('topic=' + id), 'written_bytes_per_s', rate)}</div>
    ${loaded(answer, t => html`${table('Partitions', [
      ['Partition', '', p => html`<a href="#/topics/${id}?partition=${p.partition}">${name}/${p.partition}</a>`],
      ['Leader', '', p => p.leader ? `Node ${p.leader}` : dot('error', 'none')],
      ['Replicas', 'wide', p => p.replicas.join(', ')],
      ['First offset', 'n mono wide', p => plain(p.log_start)],
      ['End', 'n mono', p => plain(p.high_watermark)],
      ['Size', 'n', p => bytes(p.bytes)],
      [`Oldest record, ${zone}`, 'wide', p => p.bytes === 0 ? none('no records') : time(p.oldest_ms)],
    ], t.partitions)}${pager(answer.total)}`)}${same('cairn topic describe ' + word(name))}`
}

function settings(at) {
  const answer = use(`topics/${at.id}?limit=1`)
  return html`${loaded(answer, ({configs}) => html`${table('Configs', [
      ['Config', 'mono', key => key],
      ['Value', 'mono', key => configs[key] ?? none('default')],
      actions(key => button(html`Change<span class="unseen"> ${key}</span>…`, () => configure(at, configs, key))),
    ], [...new Set(['retention.ms', 'retention.bytes', 'cleanup.policy', 'max.message.bytes', ...Object.keys(configs)])])}
    <div class="row apart">${button('Add partitions…', () => grow(at, answer.total))}${button('Delete the topic…', () => erase(at), 'sp')}</div>`)}
    ${same('cairn topic describe ' + word(at.name))}`
}

const TABS = [['', 'Records', records], ['partitions', 'Partitions', partitions],
  ['groups', 'Groups', ({id, name}) => groupList(use(`activity/groups?reads=${id}&${paging()}`), name)],
  ['dead', 'Dead letters', deadLetters],
  ['schema', 'Schema', ({id, name, q}) => subject({id: id + '-value', name: name + '-value', q})], ['settings', 'Settings', settings]]

function sentence({topics: [t]}) {
  if (!t) return 'There is no such topic, or you may not see it.'
  if (t.records == null) return dot('error', `${count(t.measured)} of ${many(t.partitions, 'partition')} have a leader that answers.`)
  return html`It has ${t.compacted && 'up to '}${many(t.records, 'record')} (${bytes(t.bytes)}) in ${many(t.partitions, 'partition')}.
    Written now: ${rate(t.bytes_per_s)}. Kept: ${kept(t)}.`
}

export function topic(at) {
  const answer = use('activity/topics?name=' + at.id), [current, , content] = TABS.find(([tab]) => tab === at.tab) ?? TABS[0]
  return html`${head(at.name, answer, sentence)}<nav class="tabs" aria-label="Topic">${TABS.map(([tab, title]) =>
    html`<a href="#/topics/${at.id}/${tab}" ${tab === current && html`aria-current="page"`}>${title}</a>`)}</nav>
    ${answer.data?.total === 0 ? empty('No such topic', 'To create it:', 'cairn topic create ' + word(at.name)) : content(at)}`
}
