// The records of a topic. The conditions stand in the address, so a search can be sent to somebody.
import {NUMBER, TIME, bones, button, changes, column, count, draw, empty, exactTime, field, go, html, keep, many, note, on, query, same, select, table,
  time, timeValue, toggle, word, zone} from './common.js'
import {FORMATS} from './decode.js'
import {fieldColumns, wantsFields} from './fields.js'
import {avroBytes, cell, record} from './record.js'
import {Export, Search} from './search.js'

// [field of the request, label, option of the command, attributes]. The first three are always in sight.
const CONDITIONS = [['key', 'Key', 'key'], ['value_contains', 'Value contains', 'value-contains'],
  ['field', 'JSON field', 'field', html`placeholder="amount&gt;100 and status=PAID"`], ['key_contains', 'Key contains', 'key-contains'],
  ['header', 'Header', 'header', html`placeholder="name=value"`], ['since_ms', `Since, ${zone}`, 'time', TIME],
  ['until_ms', `Until, ${zone}`, 'until', TIME], ['partition', 'Partition', 'partition', NUMBER],
  ['from_offset', 'From offset', 'from', NUMBER], ['before_offset', 'Before offset', 'before', html`type="number" min="1"`]]
let round = 0 // pressing Search begins anew, also with the same conditions
let changesSeen = 0

const command = (name, q) => [`cairn consume --topic ${word(name)} --schema`,
  ...CONDITIONS.map(([key, , option, kind]) => q[key] && `--${option} ${word(kind === TIME ? new Date(+q[key]).toJSON() : q[key])}`),
  q.avro_bytes && `--avro-bytes ${word(q.avro_bytes)}`, q.uncommitted && '--uncommitted', q.follow ? '--follow' : !q.oldest_first && '--newest-first'].filter(Boolean).join(' ')

// A time that was not edited keeps its instant, because its text can name two.
const instant = (text, before) => before && +new Date(text) === +new Date(timeValue(+before)) ? before : Math.max(1, +new Date(text))

function submit(values, q) {
  for (const key of ['since_ms', 'until_ms']) values[key] &&= instant(values[key], q[key])
  round++
  go({...values, record: null})
}

function form(q, {hasHidden, hasGuessed}, exportAll) {
  const input = ([key, label, , kind]) => field(label, key, kind === TIME && q[key] ? timeValue(+q[key]) : q[key], kind)
  const flip = (text, key) => toggle(text, q[key], () => go({follow: null, oldest_first: null, [key]: q[key] ? null : true}))
  const more = CONDITIONS.slice(3)
  const isOpen = more.some(([key]) => q[key]) || q.key_format || q.value_format
  return html`<form role="search" class="search" data-submit="${on(values => submit(values, q))}"><div class="fields whole">${CONDITIONS.slice(0, 3).map(input)}
      ${field('Fields as columns', 'columns', q.columns, html`placeholder="status, customer.id"`)}</div>
    <details ${isOpen && 'open'}><summary>More filters and formats</summary><div class="fields">${more.map(input)}</div>${formats(q)}</details>
    <div class="row"><button class="go">Search</button>${flip('Oldest first', 'oldest_first')}${flip('Follow', 'follow')}
      ${(hasHidden || q.uncommitted) && toggle('Uncommitted', q.uncommitted, () => go({uncommitted: q.uncommitted ? null : true}))}
      ${avroBytes(q, hasGuessed)}${button('Export', exportAll, 'sp')}</div></form>`
}

const formats = q => html`<div class="fields" data-input="${on(({key_format, value_format}) => go({key_format, value_format}))}">${['key', 'value'].map(name =>
  select(`Show ${name}s as`, name + '_format', q[name + '_format'], [['', 'automatic'], ...[...FORMATS.keys()].map(format => [format])]))}</div>`

function howFar({progress: p, request, running, found, rows}, verb) {
  if (!p) return running ? 'Searching…' : 'No records scanned.'
  const reach = p.time_ms == null ? '' : `, ${request.oldest_first || request.follow ? 'up' : 'back'} to ${time(p.time_ms)}`
  const offsets = many(p.total, request.follow ? 'new offset' : 'offset') + (p.unreachable.length ? ' on online partitions' : '')
  return html`<b>${count(found)} ${verb}${found > rows?.length && `, the last ${rows.length} shown`}.</b>
    Scanned ${p.done ? 'all' : count(p.looked) + ' of'} ${offsets}${reach}${p.key_partition && ", so far only in the key's partition"}.`
}

const goOn = run => !run.progress?.done && (run.running ? button('Stop', () => run.stop()) : button('Continue', () => run.go()))

function status(run, verb) {
  const lost = run.progress?.unreachable ?? []
  return html`<div class="row apart progress"><p role="status" aria-busy="${String(!!run.running)}">${howFar(run, verb)}</p>${goOn(run)}</div>
    ${note(lost.length ? `Skipped, because no leader is reachable: ${many(lost.length, 'partition')} (${lost.slice(0, 12).join(', ')}).`
      : run.error && run.error.message + '.', 'bad')}
    <div>${run.progress?.warnings.map(text => note(`${text[0].toUpperCase()}${text.slice(1)}.`))}</div>`
}

// The open record stands in the address as PARTITION/OFFSET.
const placeOf = row => `${row.partition}/${row.offset}`

function chosenIn(topic, q) {
  const [, partition, offset] = /^(\d{1,9})\/(\d{1,15})$/.exec(q.record) ?? []
  return offset && {topic, partition: +partition, offset: +offset, avro_bytes: q.avro_bytes, uncommitted: !!q.uncommitted}
}

function choose(row) {
  const from = document.querySelector('tr.on button')
  go({record: row && placeOf(row)})
  draw()
  const panel = document.querySelector('.two > section')
  // On a phone it stands above the table, and its nearest end would be the bottom.
  panel?.scrollIntoView({block: panel.getBoundingClientRect().top < 0 ? 'start' : 'nearest'})
  ;(panel ?? from)?.focus({preventScroll: !!panel})
}

function results(search, name, q, readOnly) {
  const {shown, progress} = search, chosen = chosenIn(search.topic, q)
  if (!shown.length && !chosen) {
    return search.loading ? bones : progress?.done && (search.hasConditions || progress.warnings.length
      ? empty('No matching records', progress.warnings.length ? 'Matches may be missing; see above.' : 'The search is complete.')
      : readOnly ? empty('No records yet') : empty('No records yet', 'To produce one:', `echo hello | cairn produce --topic ${word(name)}`))
  }
  // Beside an open record, the fields take the room of what its panel shows anyway.
  const fields = fieldColumns(q, shown), ifRoom = (...columns) => chosen && fields.length ? [] : columns
  return html`<div class="${chosen && 'two'}">${table('Records', [
    [`Timestamp, ${zone}`, 'mono', r => html`<button type="button" class="plain">${exactTime(r.timestamp_ms)}</button>`, 'timestamp_ms'],
    ...ifRoom(column('Partition', 'n mono', 'partition'), column('Offset', 'n mono', 'offset')),
    ['Key', 'mono key', r => cell(r, 'key', q.key_format), 'key'],
    ...fields,
    ...ifRoom(['Value', 'mono rest', r => cell(r, 'value', q.value_format)]),
  ], shown, r => html`class="${placeOf(r) === q.record && 'on'}" data-click="${on(() => choose(r))}"`)}
  ${chosen && record(chosen, q, () => choose(null))}</div><div class="apart">${shown.length > 20 && goOn(search)}</div>`
}

export function records({id, name, q, readOnly, newest}) {
  const given = CONDITIONS.filter(([key]) => q[key]).map(([key]) => [key, q[key]])
  const request = {...Object.fromEntries(given), ...q.avro_bytes && {avro_bytes: q.avro_bytes}, schema: true, uncommitted: !!q.uncommitted, oldest_first: !!q.oldest_first}, key = `${id} ${query({...q, record: null, sort: null, desc: null, key_format: null, value_format: null})} ${round}`
  const showsNewest = !given.length && !q.oldest_first && !q.follow
  // A change repeats the search, but not under somebody who is resending the records that it has found.
  if (showsNewest || !q.record) changesSeen = changes.made
  const search = keep(`search ${key} ${!q.follow && changesSeen}`,
    () => Object.assign(new Search(id, request, !!q.follow, wantsFields(q)), {hasConditions: given.length > 0}))
  search.newest ??= newest
  const isOutdated = !q.follow && newest > Math.max(search.newest, ...search.rows.map(r => r.timestamp_ms))
  const saving = search.exports && keep(`export ${key} ${search.exports}`, () => {
    const run = new Export(id, request)
    run.go()
    return run
  })
  const hasHidden = search.progress?.warnings.some(text => text.includes('--uncommitted'))
  const hasGuessed = [search, saving].some(run => run?.progress?.warnings.some(text => text.includes('--avro-bytes')))
  return html`${form(q, {hasHidden, hasGuessed}, () => { search.exports = (search.exports ?? 0) + 1 })}<div>${saving && status(saving, 'exported')}</div>
    ${note(isOutdated && html`Newer records have arrived. ${button(showsNewest ? 'Show them' : 'Search again', () => round++)}`, 'info')}
    ${status(search, 'found')}<div>${results(search, name, q, readOnly)}</div>${same(command(name, q))}`
}
