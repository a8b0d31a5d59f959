// The subjects of the schema registry, their versions, and the changes to them.
import {button, change, commas, empty, erase, facts, field, get, go, head, html, listPage, loaded, many, note, on, plain, post, pretty,
  same, select, send, textarea, topicLink, use, word} from './common.js'
import {diff} from './diff.js'
import {needs} from './rights.js'

const SELDOM_MS = 60000 // a version never changes
const LEVELS = [...['BACKWARD', 'FORWARD', 'FULL'].flatMap(level => [[level], [level + '_TRANSITIVE']]), ['NONE']]
const link = name => html`<a href="#/schemas/${encodeURIComponent(name)}">${name}</a>`
const useVersions = id => use(`registry/subjects/${id}/versions`)

// A new version keeps the references of the version that is edited.
const register = (subject, {schema = '', schemaType = 'AVRO', references} = {}) => change({
  title: 'Register a schema',
  verb: 'Register',
  values: {subject, schemaType, schema: pretty(schema)},
  fields: v => [field('Subject', 'subject', v.subject), select('Type', 'schemaType', v.schemaType, [['AVRO'], ['PROTOBUF'], ['JSON']]),
    textarea('Schema', 'schema', v.schema, 14)],
  async preview({subject, ...body}) {
    if (!subject || !body.schema) return {}
    const path = `subjects/${encodeURIComponent(subject)}/versions`, request = {...body, references}
    const {is_compatible, messages} = await post(`registry/compatibility/${path}?verbose=true`, request)
    return {
      obstacle: !is_compatible && 'Incompatible: ' + messages.join(' '),
      command: `cairn schema register ${word(subject)} --type ${body.schemaType} --file FILE`,
      run: () => post('registry/' + path, request).then(({id}) => `Registered schema ID ${id}.`),
    }
  },
})

const setLevel = ({id, name}, now) => change({
  title: `Set the compatibility of "${name}"`,
  verb: 'Save',
  values: {compatibility: now},
  fields: v => select('Level', 'compatibility', v.compatibility, LEVELS),
  preview: async v => ({run: () => send('PUT', 'registry/config/' + id, v).then(() => `Compatibility is ${v.compatibility}.`)}),
})

const deleteSubject = ({id, name}) => erase('subject', name, 'registry/subjects/' + id, 'schema', async () => {
  const versions = (await get(`registry/subjects/${id}/versions`)).join(', ')
  return {identity: versions, facts: [['Versions', versions], ['Soft delete', 'Consumers can still fetch the schemas by ID']]}
})

export function schemas() {
  const answer = use('registry/subjects', 5000)
  return listPage('schema subject', answer, answer.data, ['Subject', String], button('Register…', needs('write', 'subject', '', () => register(''))), [
    ['Subject', '', link, String],
    ['Topic', '', name => /^[\w.-]+-(key|value)$/.test(name) && topicLink(name.replace(/-\w+$/, ''))],
  ], 'schema list')
}

// Versions can also differ in their references, rules or metadata alone.
function comparable({schema, schemaType, references, ruleSet, metadata}) {
  const rest = JSON.stringify({schemaType, references, ruleSet, metadata})
  return pretty(schema) + (rest === '{}' ? '' : '\n' + pretty(rest))
}

function changes(old, next) {
  const lines = diff(comparable(old), comparable(next))
  return html`${note(lines.every(([mark]) => mark === ' ') && 'These versions have the same content.', 'info')}<pre tabindex="0">${lines.map(
    ([mark, line]) => mark === '+' ? html`<ins>+ ${line}</ins>\n` : mark === '-' ? html`<del>- ${line}</del>\n` : `  ${line}\n`)}</pre>`
}

function version(at, versions) {
  const number = versions.includes(+at.q.version) ? +at.q.version : versions.at(-1)
  const level = use(`registry/config/${at.id}?defaultToGlobal=true`).data?.compatibilityLevel
  const answer = use(`registry/subjects/${at.id}/versions/${number}`, SELDOM_MS)
  const others = versions.filter(v => v !== number)
  const base = others.includes(+at.q.base) && use(`registry/subjects/${at.id}/versions/${+at.q.base}`, SELDOM_MS)
  return html`<div class="row apart"><form class="row" data-input="${on(go)}"><select name="version" aria-label="Version">${
    versions.map(v => html`<option value="${v}" ${v === number && 'selected'}>Version ${v}</option>`)}</select>
    ${others.length > 0 && html`<select name="base" aria-label="Compare with"><option value="">No comparison</option>${
      others.map(v => html`<option value="${v}" ${v === +at.q.base && 'selected'}>Changes from version ${v}</option>`)}</select>`}</form>
    ${answer.data && button('Edit…', needs('write', 'subject', at.name, () => register(at.name, answer.data)), 'sp')}${level && button('Compatibility…', needs('alter-configs', 'subject', at.name, () => setLevel(at, level)))}
    ${button('Delete…', needs('delete', 'subject', at.name, () => deleteSubject(at)))}</div>
    ${loaded(answer, s => html`<div class="panel pad">${base ? loaded(base, old => changes(old, s)) : html`<pre tabindex="0">${pretty(s.schema)}</pre>`}
      ${facts([['Type', s.schemaType ?? 'AVRO'], ['ID', s.id], ['Compatibility', plain(level)],
        s.references?.length && ['References', commas(s.references.map(r => link(r.subject)))]])}</div>`)}`
}

export function subject(at) {
  const answer = useVersions(at.id)
  return html`${answer.error?.code === 404 ? empty('No schemas', button('Register…', needs('write', 'subject', at.name, () => register(at.name))))
    : loaded(answer, versions => version(at, versions))}${same('cairn schema describe ' + word(at.name))}`
}

export const subjectPage = at =>
  html`${head(at.name, useVersions(at.id), all => many(all.length, 'version') + '.')}<div class="apart">${subject(at)}</div>`
