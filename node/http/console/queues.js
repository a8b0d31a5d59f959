// The unfinished and dead records of a share group, and those of a consumer group with retries.
import {capped, count, html, note, query, seconds, sum, textOf, tile, topicLink, unknown} from './common.js'

const SHARE = 0, DEAD_LETTERS = 2 // kinds of queues
const NOTES_SHOWN = 5
const STATES = [['Locked', 'locked', 'Members are processing them'], ['Delayed', 'delayed', 'They wait for their next attempt'],
  ['Waiting for key', 'behind', 'An earlier record of their key is unfinished']]

const hasLeader = q => q.leader_epoch > 0
const place = q => `${q.topic}/${q.partition}`
const column = (title, key) => [title, 'n', q => hasLeader(q) ? count(q[key]) : unknown, key]

function problems(q) {
  const keys = q.keys.map(k => `"${textOf(k, 'key')}" (${count(k.records)})`).join(', ')
  return [!hasLeader(q) && `${place(q)} has no reachable leader.`, q.problem && `${place(q)}: ${q.problem}.`,
    q.full && `${place(q)} delivers no new records while ${count(q.unfinished)} are unfinished.${keys && ` Most have the keys ${keys}.`}`]
}

const deadLink = (name, q) => q.kind === SHARE &&
  html`<a class="link" href="#/topics/${q.topic}/dead?${query({group: name})}">Show<span class="unseen"> the dead letters of ${q.topic}</span></a>`

export function queues({name}, g) {
  const all = g.queues?.filter(q => q.kind !== DEAD_LETTERS), known = all?.filter(hasLeader)
  if (!all) return ''
  const total = key => known.length || !all.length ? count(sum(known, q => q[key])) : unknown
  return html`<h2>${g.protocol_type === 'share' ? 'Records in progress' : 'Retries'}</h2>
    <div class="panel tiles figures">${STATES.map(([title, key, text]) =>
      tile(title, total(key), known.length > 0 && known.length < all.length, html`<p class="soft">${text}</p>`))}</div>
    <p class="soft apart">${g.retries || g.protocol_type === 'share' ? html`Up to ${g.attempts} attempts${g.backoff_ms > 0 && `, with delays of up to ${seconds(g.backoff_max_ms / 1000)}`}.
      Then a record ${g.dead_topic ? html`goes to ${topicLink(g.dead_topic)}` : 'is dropped'}.` : 'Retries are off, so failed records are not retried.'}</p>
    <div>${all.flatMap(problems).filter(Boolean).slice(0, NOTES_SHOWN).map(text => note(text))}</div>
    ${all.length > 0 && capped('Queues', [
      ['Queue', '', place, place], column('Unfinished', 'lag'), ...STATES.map(([title, key]) => column(title, key)),
      ['Dead letters', '', q => deadLink(name, q)],
    ].slice(0, g.protocol_type === 'share' && g.dead_topic ? undefined : -1), all)}`
}
