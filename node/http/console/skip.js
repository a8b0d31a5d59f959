// The record on which a consumer group is stuck: show it, or skip only that one.
import {action, button, change, get, html, many, post, query, search, select, textOf, toast, word} from './common.js'
import {brief} from './record.js'
import {needs} from './rights.js'

const SHOWN_BYTES = 200

// Why the offsets of a group cannot be changed now.
export const running = g => g.members.length > 0 && `Stop its ${many(g.members.length, 'member')} first: ${
  g.members.slice(0, 5).map(m => `${textOf(m, 'client_id')} at ${m.host.replace('/', '')}`).join(', ')}.`

// The committed offset may be that of a transaction marker or a compacted record. Aborted records count, because some
// consumers read them: passing over those could skip a second record. Without a commit, it returns the partition's first record.
async function nextRecord({topic, partition, committed}) {
  let line
  await search(topic, {partition, from_offset: committed ?? undefined, oldest_first: true, uncommitted: true, schema: true, limit: 1, cut_bytes: SHOWN_BYTES},
    null, lines => { line ??= lines[0] })
  if (!line) throw new Error(`No record was found in ${topic}/${partition} from offset ${committed ?? 0} on`)
  return JSON.parse(line)
}

const showRecord = p => nextRecord(p).then(({partition, offset}) => {
  if (p.committed == null) toast('The group has committed nothing here. This is the first record, where consumers with auto.offset.reset=earliest start.')
  location.hash = `#/topics/${p.topic}?${query({partition, from_offset: offset, oldest_first: true, uncommitted: true, record: `${partition}/${offset}`})}`
}, error => toast(error.message + '.'))

async function groupStillAt(id, {topic, partition, committed}) {
  const g = await get('groups/:' + id)
  const now = g.offsets.find(p => p.topic === topic && p.partition === partition)?.committed ?? null
  if (now !== (committed ?? null)) {
    throw new Error(`The group ${committed == null ? `has committed offset ${now} meanwhile` : `is no longer at offset ${committed}`}, so nothing is skipped`)
  }
  return g
}

// Without a commit, a consumer starts according to its own config, which the nodes do not know. So the dialog asks.
const startField = v => select('auto.offset.reset of the consumers', 'start', v.start, [['', 'Choose…'], ['earliest'], ['latest']])
const START_UNKNOWN = {
  '': 'The group has committed nothing in this partition. Choose where its consumers start.',
  latest: 'Their position is not known, and a restart would skip all waiting records. Find the offset in their log, and reset the group to the next one.',
}

const skip = ({id, name}, p, record) => change({
  title: `Skip one record in ${p.topic}/${p.partition} for group "${name}"`,
  verb: 'Skip',
  values: p.committed == null ? {start: ''} : {},
  fields: v => p.committed == null && startField(v),
  async preview({start}) {
    if (p.committed == null && start !== 'earliest') return {obstacle: START_UNKNOWN[start]}
    const g = await groupStillAt(id, p), {offset} = record ??= await nextRecord(p)
    return {
      facts: [['Skipped', `1 record, at offset ${offset}. No other partition changes.`], ['Key', brief(record, 'key')], ['Value', brief(record, 'value')]],
      warning: 'This is the first record that the group has not committed. A consumer that commits in batches may be stuck on a later one: check its log.',
      obstacle: running(g),
      waits: g.members.length > 0,
      confirm: name,
      command: `cairn group reset-offsets ${word(name)} --topic ${p.topic}:${p.partition} --to-offset ${offset + 1} --no-dry-run`,
      async run() {
        const {topics: [{id: topic_id}]} = await get('activity/topics?name=' + p.topic)
        await groupStillAt(id, p)
        const {offsets: [{error}]} = await post(`groups/:${id}/offsets`, {offsets: [{topic_id, partition: p.partition, offset: offset + 1}]})
        if (error) throw new Error('The record was not skipped: ' + error)
        return `Skipped offset ${offset} of ${p.topic}/${p.partition}. Start the consumers again.`
      },
    }
  },
})

// `p` is an item of the group's offsets. The nodes read GROUP.failed.
export const recordActions = (at, p) => (p.committed == null ? p.lag > 0 : p.committed < p.end) && !p.waits_for_transaction && p.topic !== at.name + '.failed' &&
  html`${button(html`Show record<span class="unseen"> of ${p.topic}/${p.partition}</span>`, needs('read', 'topic', p.topic, () => showRecord(p)))}
    ${action('Skip record', `of ${p.topic}/${p.partition}`, needs('read', 'group', at.name, () => skip(at, p)))}`
