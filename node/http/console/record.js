// One record: its readable form, and beside it the bytes as they are.
import {bones, button, bytes, bytesOf, count, facts, go, hex, html, keep, many, none, note, post, pretty, redraw, search, sentences,
  textOf, time, timeWithOffset, toast, toggle} from './common.js'
import {FORMATS} from './decode.js'
import {resend} from './produce.js'
import {save} from './search.js'
import {needs} from './rights.js'

const TEXT_BYTES = 32768 // of a longer value, the page shows so much
const CELL_BYTES = 256
const DUMP_BYTES = 1024
const HEADERS_MAX = 100

export const brief = (item, name, charsMax) => item[name] === null ? none('null') : item[name] === '' ? none('empty')
  : item[name]?.slice(0, charsMax).replaceAll('\n', '↵') ?? html`${none('not UTF-8')} ${Array.from(bytesOf(item, name).slice(0, 64), hex).join(' ')}`

// The choice between the two readings of the Avro schema "bytes", once a warning has asked for it.
export const avroBytes = (q, hasGuessed) => (hasGuessed || q.avro_bytes) && [['with-length', 'With length'], ['without-length', 'Without length']]
  .map(([form, text]) => toggle(text, q.avro_bytes === form, () => go({avro_bytes: q.avro_bytes === form ? null : form})))

async function read({topic, partition, offset, avro_bytes, uncommitted}, how) {
  let line, warnings
  await search(topic, {partition, from_offset: offset, before_offset: offset + 1, uncommitted: !!uncommitted, ...avro_bytes && {avro_bytes}, ...how}, null, (lines, progress) => {
    line ??= lines[0]
    warnings = progress.warnings
  })
  if (!line) throw new Error('This record has been deleted, or does not exist')
  return {...JSON.parse(line), warnings}
}

function decoded(raw, name, format, bytesMax) {
  const received = bytesOf(raw, name), all = received?.slice(0, bytesMax)
  if (!all?.length) return brief(raw, name)
  return FORMATS.get(format)(all, (raw.cut?.[name + '_bytes'] ?? received.length) > all.length) ?? html`${none('not a valid ' + format)} ${FORMATS.get('hex')(all.slice(0, 64))}`
}

let isReading = false

// A key or value in a table. If the node may have decoded it with a schema, its stored bytes are fetched, for one row at a time.
export function cell(row, name, format) {
  if (!FORMATS.has(format)) return brief(row, name, CELL_BYTES)
  if (row.raw || !row[name] || row[name].includes('\0')) return decoded(row.raw ?? row, name, format, CELL_BYTES)
  if (!row.error && !isReading) {
    isReading = true
    read(row, {cut_bytes: CELL_BYTES, uncommitted: true}).then(raw => { row.raw = raw }, error => { row.error = error })
      .finally(() => redraw(isReading = false))
  }
  return none(row.error?.message ?? '…')
}

function dump(all) {
  const lines = []
  for (let at = 0; at < Math.min(all.length, DUMP_BYTES); at += 8) {
    const row = [...all.slice(at, at + 8)], letters = row.map(b => b >= 32 && b < 127 ? String.fromCharCode(b) : '·')
    lines.push(`${at.toString(16).padStart(4, '0')}  ${row.map(hex).join(' ').padEnd(23)}  ${letters.join('')}`)
  }
  return lines.join('\n')
}

function side(title, name, {raw, readable}, format) {
  const all = bytesOf(raw, name), size = raw.cut?.[name + '_bytes'] ?? all?.length
  if (!all?.length) return html`<h3>${title}</h3><p class="mono">${brief(raw, name)}</p>`
  const isChosen = FORMATS.has(format)
  const remarks = [bytes(size), isChosen ? 'as ' + format : readable[name] == null ? 'not UTF-8' : readable[name] !== raw[name] && 'decoded with its schema',
    readable.cut?.[name + '_bytes'] > TEXT_BYTES && `the first ${bytes(TEXT_BYTES)} are shown`]
  return html`<h3>${title} ${none(remarks.filter(Boolean).join(', '))}</h3><pre tabindex="0">${
    isChosen ? decoded(raw, name, format) : pretty(textOf(readable, name))}</pre>
    <details ${name === 'value' && (raw.value == null || raw.value !== readable.value) && 'open'}><summary>${size > DUMP_BYTES ? `Hex, first ${count(DUMP_BYTES)} bytes` : 'Hex'}</summary>
    <pre tabindex="0" class="soft">${dump(all)}</pre></details>`
}

function headers({headers = [], cut}) {
  const shown = headers.slice(0, HEADERS_MAX), more = (cut?.headers ?? headers.length) - shown.length
  return shown.length + more > 0 && html`<h3>Headers</h3>
    <div class="mono">${shown.length > 0 && facts(shown.map(h => [brief(h, 'key'), brief(h, 'value')]))}</div>
    ${more > 0 && none(`${count(more)} more are in the export.`)}`
}

async function copy(row) {
  await navigator.clipboard.writeText(textOf(await read(row, {schema: true}), 'value'))
  toast('Copied the value.')
}
const again = async row => resend(await read(row), await read(row, {schema: true}))
const download = async row => save(`${row.topic}-${row.partition}-${row.offset}.bin`, [bytesOf(await read(row), 'value') ?? ''])

const STATES = {not_committed: 'Not committed yet', committed_past: 'Committed past', retrying: 'Retrying', dead_letter: 'Dead letter',
  lost: 'May be lost, because its retry or dead letter was deleted'}

const outcome = g => html`<span class="${g.state in {retrying: 1, dead_letter: 1, lost: 1} && 'tag warning'}">${STATES[g.state]}</span> ${[
  g.letter && `${g.state === 'dead_letter' ? '' : 'with a dead letter '}at ${g.letter}`,
  g.attempts > 0 && many(g.attempts, 'failed attempt'),
  g.next_attempt_ms != null && `next attempt due ${time(g.next_attempt_ms)}`,
  textOf(g, 'reason') && `last reason: ${textOf(g, 'reason')}`].filter(Boolean).join(', ')}`

// What `cairn trace` shows. Each request is audited, so it is not repeated by itself.
function loadTrace({topic, partition, offset, timestamp_ms, key, key_base64}) {
  const state = {}
  post(`topics/:${encodeURIComponent(topic)}/trace`, {key, key_base64, records: [{partition, offset, timestamp_ms, key}]})
    .then(data => ({data}), error => ({error})).then(result => redraw(Object.assign(state, result)))
  return state
}

function trace(raw) {
  const {data, error} = keep(`trace ${raw.topic} ${raw.partition} ${raw.offset}`, () => loadTrace(raw))
  if (!data) return error ? note(`The groups are unknown. ${error.message}.`, 'bad') : bones
  const {groups} = data.records.find(r => !r.missing)
  return html`<h3>Groups</h3>${groups.length ? facts(groups.map(g => [textOf(g, 'group'), outcome(g)])) : none('No group was found for this topic.')}
    ${data.timers.length > 0 && html`<h3>Pending timers of this key</h3>${
      facts(data.timers.map(t => [t.topic, `Due ${time(t.due_ms)}${t.paused ? ', but delivery is paused' : ''}`]))}`}
    ${note(sentences([...data.not_searched.map(text => 'could not search ' + text), ...data.warnings]))}`
}

function load(row) {
  const state = {loading: true}
  Promise.all([false, true].map(schema => read(row, {schema, cut_bytes: TEXT_BYTES})))
    .then(([raw, readable]) => ({raw, readable}), error => ({error}))
    .then(result => redraw(Object.assign(state, result, {loading: false})))
  return state
}

export function record(row, q, close) {
  const state = keep(`record ${row.topic} ${row.partition} ${row.offset} ${row.avro_bytes} ${row.uncommitted}`, () => load(row))
  const attempt = action => () => action(row).catch(error => toast(error.message + '.'))
  return html`<section class="panel pad" tabindex="-1" aria-label="Record"><h2>Partition ${row.partition}, offset ${row.offset}</h2>
    <p class="soft">${state.raw && timeWithOffset(state.raw.timestamp_ms)}</p>
    <div class="row apart">${button('Copy value', attempt(copy))}${button('Download', attempt(download))}
    ${button('Resend…', needs('write', 'topic', '', attempt(again)))}${button('Close', close, 'sp')}</div>
    ${note(state.error?.message, 'bad')}${note(state.readable?.warnings[0]?.replace(/^.*?offset \d+:/, 'Not decoded:').concat('.'))}
    ${state.raw ? [side('Value', 'value', state, q.value_format), side('Key', 'key', state, q.key_format), headers(state.raw), trace(state.raw)]
      : state.loading && bones}</section>`
}
