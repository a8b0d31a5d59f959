// The subjects of the schema registry, and their versions.
import {query} from './api.js'
import {many, plain, pretty, word} from './format.js'
import {html} from './html.js'
import {PAGE, commas, empty, facts, filter, head, loaded, pager, same, skipped, table, topicLink} from './parts.js'
import {linkWith, on, use} from './view.js'

const SELDOM_MS = 60000 // a version never changes
const link = name => html`<a href="#/schemas/${encodeURIComponent(name)}">${name}</a>`
const useVersions = id => use(`registry/subjects/${id}/versions`)
const nothing = name => empty('No schema here', 'Serializers register theirs by themselves. Or:', `cairn schema register ${word(name)} --file FILE`)

export function schemas({q}) {
  const answer = use('registry/subjects?' + query({subjectPrefix: q.find, offset: skipped(), limit: PAGE + 1}))
  const sentence = ({length}) => `The registry has ${length > PAGE ? 'more than ' : ''}${many(skipped() + Math.min(length, PAGE), 'subject')}${
    q.find ? ` beginning with “${q.find}”` : ''}.`
  return html`${head('Schemas', answer, sentence)}${filter('Subject begins with')}
    ${loaded(answer, names => html`${names.length ? table('Subjects', [
      ['Subject', '', name => html`<b>${link(name)}</b>`],
      ['Describes', '', name => {
        const [, topic, side] = name.match(/^([\w.-]+)-(key|value)$/) ?? []
        return topic && html`the ${side}s of ${topicLink(topic)}`
      }],
    ], names.slice(0, PAGE)) : nothing('orders-value')}${pager(skipped() + names.length, false)}`)}${same('cairn schema list')}`
}

function version(id, versions, wanted) {
  const number = versions.includes(wanted) ? wanted : versions.at(-1), level = use(`registry/config/${id}?defaultToGlobal=true`)
  return html`<form class="row apart" data-input="${on(values => location.replace(linkWith(values)))}"><select name="version" aria-label="Version">${
    versions.map(v => html`<option value="${v}" ${v === number && 'selected'}>Version ${v}</option>`)}</select></form>
    ${loaded(use(`registry/subjects/${id}/versions/${number}`, SELDOM_MS), s => html`<div class="panel pad"><pre tabindex="0">${pretty(s.schema)}</pre>
      ${facts([['Format', s.schemaType ?? 'AVRO'], ['Id', s.id], ['Compatibility', plain(level.data?.compatibilityLevel)],
        s.references?.length && ['Refers to', commas(s.references.map(r => link(r.subject)))]])}</div>`)}`
}

export function subject({id, name, q}) {
  const answer = useVersions(id)
  return html`${answer.error?.code === 404 ? nothing(name) : loaded(answer, versions => version(id, versions, +q.version))}
    ${same('cairn schema show ' + word(name))}`
}

export const subjectPage = at =>
  html`${head(at.name, useVersions(at.id), all => `This subject has ${many(all.length, 'version')}.`)}<div class="apart">${subject(at)}</div>`
