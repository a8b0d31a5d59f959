// Produces a new record, or resends one. What is not edited keeps its exact bytes.
import {UNSEEN, change, field, get, html, post, select, textarea, word} from './common.js'

const SIDES = ['key', 'value']
const fits = (text, forbidden) => text?.length < 32768 && text.search(UNSEEN) < 0 && !forbidden?.test(text)

async function encode(v, side, warnings) {
  const text = v[side], format = v[side + 'As']
  if (format === 'null' || (side === 'key' && !text)) return {[side]: null}
  if (format === 'text') return {[side]: text}
  const path = `registry/subjects/${encodeURIComponent(v.topic)}-${side}/versions/latest/encode`
  const {base64, warning} = await post(path, text)
  if (warning) warnings.push(`The ${side}: ${warning}.`)
  return {[side + '_base64']: base64}
}

function header(line) {
  const [, key, value] = line.match(/^([^=]+)=(.*)/) ?? []
  if (!key) throw new Error(`The header "${line}" is not NAME=VALUE`)
  return {key, value}
}

function open(first, raw) {
  const format = (v, side) => side in first && select(`Format of the ${side}`, side + 'As', v[side + 'As'],
    [['text', 'Text'], ['schema', `JSON, with schema ${v.topic}-${side}`], ['null', 'Null']])
  change({
    title: `${raw ? 'Resend' : 'Produce'} a record`,
    verb: 'Produce',
    values: first,
    fields: v => [field('Topic', 'topic', v.topic, 'required'), field('Partition', 'partition', v.partition, html`type="number" min="0" placeholder="automatic"`),
      'key' in first && field('Key', 'key', v.key, html`placeholder="null" data-exact`), format(v, 'key'),
      'value' in first && textarea('Value', 'value', v.value, 6), format(v, 'value'),
      'headers' in first && textarea('Headers, one NAME=VALUE per line', 'headers', v.headers, 2)],
    async preview(v) {
      if (v.valueAs === 'schema' && !v.value) return {}
      if (v.topic && (await get('activity/topics?name=' + encodeURIComponent(v.topic))).topics[0]?.read_only) {
        return {obstacle: 'This topic is read-only, because it is mirrored or being restored. Choose another one.'}
      }
      const isKept = name => raw && v[name] === first[name] && v[name + 'As'] === first[name + 'As']
      const staysInPlace = isKept('topic') && isKept('key') // another key or topic has another partition
      const record = {partition: v.partition !== '' ? +v.partition : staysInPlace ? raw.partition : undefined,
        headers: isKept('headers') ? raw.headers : v.headers.split('\n').filter(Boolean).map(header)}
      const warnings = []
      for (const side of SIDES) {
        Object.assign(record, isKept(side) ? {[side]: raw[side], [side + '_base64']: raw[side + '_base64']} : await encode(v, side, warnings))
        // An edited key or value has its schema id in front. Consumers would prefer the old one in the header.
        if (raw && !isKept(side)) record.headers = record.headers?.filter(h => h.key !== `__${side}_schema_id`)
      }
      return {
        facts: raw && [['Partition', record.partition ?? 'By key'], ['Copied unchanged', [...SIDES, 'headers'].filter(isKept).join(', ') || 'nothing']],
        warning: warnings.join(' '),
        obstacle: JSON.stringify(record).length > 1e6 && 'This record is too large for the console.',
        command: `cairn produce --topic ${word(v.topic)}${v.valueAs === 'schema' ? ` --schema ${word(v.topic + '-value')}` : ''}`,
        run: () => post(`topics/:${encodeURIComponent(v.topic)}/records`, record).then(r => `Produced to partition ${r.partition}, offset ${r.offset}.`),
      }
    },
  })
}

export async function produce({id, name}) {
  const [keyAs, valueAs] = await Promise.all(SIDES.map(side => get(`registry/subjects/${id}-${side}/versions`).then(() => 'schema', () => 'text')))
  open({topic: name, partition: '', key: '', keyAs, value: '', valueAs, headers: ''})
}

// Only text that survives a form field can be edited.
export function resend(raw, readable) {
  const first = {topic: raw.topic, partition: ''}, {headers = []} = raw
  for (const side of SIDES) {
    const text = readable[side]
    if (text === null || fits(text, side === 'key' ? /\n/ : null)) {
      Object.assign(first, {[side]: text ?? '', [side + 'As']: text !== raw[side] ? 'schema' : text === null && side === 'value' ? 'null' : 'text'})
    }
  }
  if (headers.every(h => h.key && fits(h.key, /[\n=]/) && fits(h.value, /\n/))) first.headers = headers.map(h => `${h.key}=${h.value}`).join('\n')
  open(first, raw)
}
