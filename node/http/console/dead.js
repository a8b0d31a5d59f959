// The records of a topic that a group has given up on, with redrive and discard.
import {PAGE, actions, bones, button, change, column, commas, count, empty, field, get, go, html, keep, linkWith, loaded, many, note, on, post, redraw,
  same, sum, table, textOf, time, use, word, zone} from './common.js'
import {avroBytes, brief} from './record.js'
import {needs} from './rights.js'

const PREFIX = 'dlq.' // of the topics that have them, unless a group names another
const DEAD_TOPIC_KEY = /^group\.(.+)\.errors\.deadletterqueue\.topic\.name$/s
const EXTERNAL_KEY = /^group\.(.+)\.errors\.deadletterqueue\.external\.topics$/s

const ask = ({group, ...request}, verb, more) => post(`groups/:${encodeURIComponent(group)}/dead/${verb}`, {...request, ...more, schema: true})
const command = (verb, {group, dead_topic: _, ...filter}) => [`cairn dead ${verb} ${word(group)}`, (filter.key || verb === 'list') && '--schema',
  ...Object.entries(filter).map(([name, value]) => value && `--${name.replace('_', '-')} ${word(value)}`)].filter(Boolean).join(' ')

// The letters that match now, as one range for each partition. Those that come after the preview are left alone.
async function rangesOf(filter, verb, warnings) {
  const ranges = new Map()
  for (let from = {}; from;) {
    const {letters, next, warning} = await ask(filter, verb, {from, dry_run: true})
    if (warning) warnings.add(warning)
    for (const {partition, offset} of letters) {
      const range = ranges.get(partition) ?? {partition, offset, letters: 0}
      ranges.set(partition, {...range, end_offset: offset + 1, letters: range.letters + 1})
    }
    from = next
  }
  return [...ranges.values()]
}

const TWICE = 'If it was rewound, a record whose retry is already in the retry topic is delivered twice'

async function redriveWarnings(group) {
  const {account, code} = await get(`groups/:${encodeURIComponent(group)}/lag?limit=1`).catch(error => ({code: error.code ?? 'UNKNOWN'}))
  return [
    (account?.retry_topic_read === false || code === 'GROUP_NOT_FOUND') && `Nobody reads ${group}.retry now, so they will wait there`,
    account?.retrying_records > 0 ? `The group already has ${count(account.retrying_records)} waiting ${
      account.retrying_records === 1 ? 'retry' : 'retries'}. ${TWICE}`
      : (code || account?.complete === false) && `Not all of the group's waiting retries could be counted. ${TWICE}`,
  ].filter(Boolean)
}

const settle = (verb, filter, one) => change({
  title: `${verb} ${one ? 'a dead letter' : 'dead letters'} of group "${filter.group}"`,
  verb,
  async preview() {
    const action = verb.toLowerCase(), discards = action === 'discard', found = new Set()
    const ranges = one ? [{partition: one.partition, offset: one.offset, end_offset: one.offset + 1, letters: 1}] : await rangesOf(filter, action, found)
    const warnings = discards ? [] : [...await redriveWarnings(filter.group), ...found]
    return {
      facts: [[discards ? 'Discarded' : 'Redelivered', many(sum(ranges, r => r.letters), 'record')],
        one ? ['Original', `${one.original_topic}/${one.original_partition}/${one.original_offset}`]
          : ['Filter', ['topic', 'reason', 'key'].filter(name => filter[name]).map(name => `${name} "${filter[name]}"`).join(', ') || 'None'],
        ['Affected', `Only this group${discards ? '' : `, through the topic ${filter.group}.retry`}`],
        ...warnings.map(text => ['Warning', text])],
      obstacle: !ranges.length && 'No dead letters match.',
      confirm: discards && filter.group,
      command: command(action, one ? {group: filter.group, letter: [filter.dead_topic, one.partition, one.offset].filter(part => part != null).join('/')} : filter),
      async run() {
        let done = 0, closed = 0, warned = ''
        for (const {letters: _, ...range} of ranges) {
          for (let from = range; from?.partition === range.partition;) {
            const {letters, next, duplicates, warning} = await ask(filter, action, {from})
            warned = warning ? ` Warning: ${warning}.` : warned
            done += letters.length
            closed += duplicates ?? 0
            from = next
          }
        }
        return `${discards ? 'Discarded' : 'Redrove'} ${many(done, 'dead letter')}.${
          closed ? ` Closed ${many(closed, 'more letter')} of the same records without a second delivery.` : ''}${warned}`
      },
    }
  },
})

const settleButton = (verb, filter, one, kind) =>
  button(verb + (one ? '…' : ' all…'), needs('read', 'group', filter.group, () => settle(verb, filter, one)), kind)
// They belong to the filter's form, so that they obey what was typed into it.
const settleAll = filter => filter.group && [settleButton('Redrive', filter, null, 'sp go'), settleButton('Discard', filter)]

// Like a search, the list goes on until it has a page, or has seen all letters.
class Letters {
  constructor(filter) {
    this.filter = filter
    this.ask()
  }

  async ask(from = {}) {
    const run = this.run = {}, found = [], undecoded = {count: 0}
    Object.assign(this, {loading: true, error: null})
    try {
      while (from && found.length < PAGE && run === this.run) {
        const page = await ask(this.filter, 'list', {from, max_letters: PAGE - found.length, max_value_bytes: 200})
        found.push(...page.letters)
        undecoded.count += page.undecoded
        undecoded.first ||= page.first_undecoded
        undecoded.warning ||= page.warning
        from = page.next
      }
    } catch (error) {
      this.error = error.code !== 'NOT_FOUND' && error
    }
    if (run === this.run) Object.assign(this, {found, undecoded, next: from, loading: false})
    redraw()
  }

  stop() { this.run = null }
}

function list(filter) {
  const state = keep('dead ' + JSON.stringify(filter), () => new Letters(filter)), {found, undecoded, next, error} = state
  if (error) return note(error.message + '.', 'bad')
  const warning = html`${note(undecoded?.count > 0 && `${many(undecoded.count, 'dead letter')} could not be decoded, such as ${undecoded.first}.`)}
    ${note(undecoded?.warning && `Warning: ${undecoded.warning}.`)}<div class="row">${avroBytes(filter, !!undecoded?.warning)}</div>`
  const cause = filter.key || filter.reason ? 'None matches the filter.' : `Group "${filter.group}" has none${filter.topic ? ' from this topic' : ''}.`
  if (!found?.length) return state.loading ? bones : html`${warning}${empty('No dead letters', cause)}`
  return html`${warning}<div class="row apart"><p><b>${many(found.length, 'dead letter')}</b>, oldest first.${next && ' More may follow.'}</p>
    ${next && button('Next', () => state.ask(next))}</div>${table('Dead letters', [
      column(`Last failure, ${zone}`, 'mono', 'last_failure_ms', time),
      ['Original', 'mono', l => html`<a href="#/topics/${encodeURIComponent(l.original_topic)}?partition=${l.original_partition}&from_offset=${
        l.original_offset}&oldest_first=true&record=${l.original_partition}/${l.original_offset}">${!filter.topic && l.original_topic + '/'}${l.original_partition}/${l.original_offset}</a>`],
      column('Attempts', 'n', 'attempts', count),
      ['Reason', '', l => textOf(l, 'reason'), 'reason'],
      ['Key', 'mono key', l => brief(l, 'key')],
      ['Value', 'mono rest', l => brief(l.value_size < 0 ? {value: null} : l, 'value')],
      actions(l => [settleButton('Redrive', filter, l), ' ', settleButton('Discard', filter, l)]),
    ], found)}`
}

// The group that a topic of failures, retries or dead letters belongs to. A group may also name a topic for its letters.
function ownersOf(name, configs, owning) {
  const naming = configs.map(c => c.value === name && DEAD_TOPIC_KEY.exec(c.name)?.[1]).filter(Boolean)
  return [...new Set([...naming, ...owning.filter(g => [PREFIX + g, g + '.retry', g + '.failed'].includes(name))])]
}

// For the preview of a loss. A group does not read its dead-letter topic, so it is not among the readers.
export async function openLetters(name) {
  const owners = ownersOf(name, await get('configs').catch(() => []), name.startsWith(PREFIX) ? [name.slice(PREFIX.length)] : [])
  const groups = await Promise.all(owners.map(async group => (await get('activity/groups?name=' + encodeURIComponent(group))).groups))
  return groups.flat().length > 0 && ['Open dead letters', commas(groups.flat().map(g => [count(g.dead_letters), ` of "${g.name}"`]))]
}

// Those of all its topics, whatever its dead-letter topic is called.
export function groupDeadLetters({id, name, q}) {
  const filter = {group: name, reason: q.reason, key: q.key, avro_bytes: q.avro_bytes}
  return html`<h1>Dead letters of <a href="#/groups/${id}">${name}</a></h1>
    <form class="apart" role="search" data-submit="${on(go)}"><div class="fields">${field('Reason contains', 'reason', q.reason)}${field('Key', 'key', q.key)}</div>
    <div class="row apart"><button>Show</button>${settleAll(filter)}</div></form><div>${list(filter)}</div>${same(command('list', filter))}`
}

export function deadLetters({id, name, q}) {
  const owners = use(`activity/topics?contains=${PREFIX}&limit=200`), readers = use(`activity/groups?reads=${id}&limit=200`)
  const reading = readers.data?.groups.map(g => g.name) ?? []
  const owning = owners.data?.topics.filter(t => t.name.startsWith(PREFIX)).map(t => t.name.slice(PREFIX.length)) ?? []
  const configs = use('configs').data ?? []
  const declaring = configs.map(c => c.value?.split(/[, ]/).includes(name) && EXTERNAL_KEY.exec(c.name)?.[1]).filter(Boolean)
  const own = declaring.length ? declaring : ownersOf(name, configs, name.startsWith(PREFIX) ? [name.slice(PREFIX.length)] : owning)
  const groups = own.length ? own : [...owning.filter(g => reading.includes(g)), ...owning.filter(g => !reading.includes(g))]
  const filter = {group: q.group ?? groups[0], topic: own.length ? undefined : name, reason: q.reason, key: q.key, avro_bytes: q.avro_bytes}
  const present = configs.find(c => DEAD_TOPIC_KEY.exec(c.name)?.[1] === filter.group)?.value ?? PREFIX + filter.group
  if (declaring.length || name.startsWith(PREFIX) && name !== present) filter.dead_topic = name // an external or a previous one
  return html`<form role="search" data-submit="${on(go)}"><div class="fields">
    ${field('Group', 'group', filter.group)}${field('Reason contains', 'reason', q.reason)}${field('Key', 'key', q.key)}</div>
    <div class="row apart"><button>Show</button>${groups.length > 1 && html`<span class="soft">Groups with dead letters:</span>${
      groups.slice(0, 12).map(group => html`<a href="${linkWith({group})}">${group}</a>`)}`}${settleAll(filter)}</div></form>
    ${loaded(owners, () => filter.group ? list(filter)
      : empty('No dead-letter topics', 'To enable retries for a group:', 'cairn group retries billing on'))}
    ${same(command('list', {...filter, group: filter.group ?? 'GROUP'}))}`
}
