// The record on which a consumer group is stuck: show it, or skip only that one.
import {action, button, change, get, html, many, post, query, search, textOf, toast, word} from './common.js'
import {brief} from './record.js'
import {needs} from './rights.js'

const SHOWN_BYTES = 200

// Why the offsets of a group cannot be changed now.
export const running = g => g.members.length > 0 && `Stop its ${many(g.members.length, 'member')} first: ${
  g.members.slice(0, 5).map(m => `${textOf(m, 'client_id')} at ${m.host.replace('/', '')}`).join(', ')}.`

// The committed offset may be that of a transaction marker or a compacted record. Aborted records count, because some
// consumers read them: passing over those could skip a second record.
async function nextRecord({topic, partition, committed}) {
  let line
  await search(topic, {partition, from_offset: committed, oldest_first: true, uncommitted: true, schema: true, limit: 1, cut_bytes: SHOWN_BYTES},
    null, lines => { line ??= lines[0] })
  if (!line) throw new Error(`No record was found in ${topic}/${partition} from offset ${committed} on`)
  return JSON.parse(line)
}

const showRecord = p => nextRecord(p).then(({partition, offset}) => {
  location.hash = `#/topics/${p.topic}?${query({partition, from_offset: offset, oldest_first: true, uncommitted: true, record: `${partition}/${offset}`})}`
}, error => toast(error.message + '.'))

async function groupStillAt(id, {topic, partition, committed}) {
  const g = await get('groups/:' + id)
  if (g.offsets.find(p => p.topic === topic && p.partition === partition)?.committed !== committed) {
    throw new Error(`The group is no longer at offset ${committed}, so nothing is skipped`)
  }
  return g
}

const skip = ({id, name}, p, record) => change({
  title: `Skip one record in ${p.topic}/${p.partition} for group "${name}"`,
  verb: 'Skip',
  async preview() {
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

// `p` is an item of the group's offsets. Without a commit, nobody knows where its consumer is. The nodes read GROUP.failed.
export const recordActions = (at, p) => p.committed != null && p.committed < p.end && !p.waits_for_transaction && p.topic !== at.name + '.failed' &&
  html`${button(html`Show record<span class="unseen"> of ${p.topic}/${p.partition}</span>`, needs('read', 'topic', p.topic, () => showRecord(p)))}
    ${action('Skip record', `of ${p.topic}/${p.partition}`, needs('read', 'group', at.name, () => skip(at, p)))}`
