// Mirrors of other clusters: progress, lag and problems. Promotion is left to the CLI, which waits and reports.
import {button, change, column, count, dot, empty, facts, head, html, listPage, loaded, many, note, paged, post, rate, remove, same,
  seconds, topicLink, use, word} from './common.js'
import {needsOnCluster} from './rights.js'

const NOTES_SHOWN = 5
const KINDS = {stopped: 'error', waiting: 'warning', unknown: 'warning', paused: 'warning'}
const stateOf = ({state}) => dot(KINDS[state] ?? 'ok', state.replace('_', ' '))
const FIGURES = [['State', '', stateOf, 'state'], column('Lag', 'n', 'lag_records', count), column('Lag time', 'n', 'lag_seconds', seconds),
  column('Rate', 'n', 'bytes_per_s', rate)]

export function mirrors() {
  const answer = use('mirrors')
  return listPage('mirror', answer, answer.data, ['Name', m => m.name], '', [
    ['Mirror', '', m => html`<a href="#/mirrors/${m.name}">${m.name}</a>`, 'name'], ['Source', 'mono', m => m.source[0]],
    column('Topics', 'n', 'topic_count', count), ...FIGURES,
  ], 'mirror list')
}

function pause({name, paused}) {
  const verb = paused ? 'Resume' : 'Pause'
  change({title: `${verb} mirror "${name}"`, verb, preview: async () => ({
    warning: !paused && 'A partition stops for good if the source deletes records that were not copied.',
    command: `cairn mirror ${verb.toLowerCase()} ${name}`,
    run: () => (paused ? remove : post)(`mirrors/${name}/pause`).then(() => `${verb}d "${name}".`),
  })})
}

function details(m) {
  const all = m.topics.flatMap(t => t.partitions.map(p => ({...p, topic: t.name}))).sort((a, b) => !a.cause - !b.cause)
  const where = n => n.topic && `${n.topic}${n.partition == null ? '' : '/' + n.partition}: `
  return html`${m.notes.slice(0, NOTES_SHOWN).map(n => note(where(n) + n.text, n.severity === 'error' && 'bad'))}
    ${note(m.notes.length > NOTES_SHOWN && `The CLI lists ${count(m.notes.length - NOTES_SHOWN)} more.`)}
    <div class="panel pad apart">${facts([['State', stateOf(m)], ['Source', `${m.source.join(', ')} (${m.security_protocol})`],
      ['Topics', m.patterns.join(', ') + (m.excluded.length ? ' except ' + m.excluded.join(', ') : '')],
      ['Lag', [count(m.lag_records), ' offsets, ', seconds(m.lag_seconds)]],
      ['Rate', [rate(m.bytes_per_s), m.rate_limit > 0 && ', limited to ' + rate(m.rate_limit)]],
      m.time_left_seconds !== 0 && ['Time left', seconds(m.time_left_seconds)], ['Age of group offsets', seconds(m.offsets_age_seconds)]])}</div>
    <div class="apart">${all.length ? paged('Partitions', [['Topic', '', p => topicLink(p.topic), 'topic'], column('Partition', 'n', 'partition'),
      ...FIGURES, ['Problem', 'rest', p => p.reason]], all) : empty('No topics yet')}</div>`
}

export function mirror({id, name}) {
  const answer = use(`mirrors/${id}?limit=0`), m = answer.data
  return html`${head(name, answer, () => `${many(m.topic_count, 'topic')}, ${many(m.partition_count, 'partition')}.`,
    m && button(m.paused ? 'Resume…' : 'Pause…', needsOnCluster('alter', () => pause(m))))}${loaded(answer, details)}${same('cairn mirror describe ' + word(name))}`
}
