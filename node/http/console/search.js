// A search that can be stopped, and goes on from where it was.
import {redraw, search} from './common.js'

const FOUND_AT_ONCE = 50
const SHOWN_MAX = 500
const CUT_BYTES = 256
const FIELDS_CUT_BYTES = 65536 // fields are read from whole values
const EXPORT_MAX_BYTES = 256e6

export function save(name, pieces) {
  const link = document.createElement('a')
  link.download = name
  link.href = URL.createObjectURL(new Blob(pieces, {type: 'application/octet-stream'}))
  link.click()
  setTimeout(URL.revokeObjectURL, 60000, link.href)
}

class Run {
  found = 0

  constructor(topic, request) {
    Object.assign(this, {topic, request})
  }

  async go() {
    const running = this.running = new AbortController()
    this.error = null
    await search(this.topic, {...this.request, cursor: this.progress?.cursor}, running.signal, (lines, progress) => {
      this.progress = progress
      this.found += lines.length
      this.take(lines)
      redraw()
    }).catch(error => { if (!running.signal.aborted) this.error = error })
    if (this.running === running) this.running = null
    redraw()
  }

  stop() {
    this.running?.abort()
    this.running = null
  }
}

export class Search extends Run {
  rows = []

  // With follow, the newest records are fetched after following has begun, so none falls between the two.
  constructor(topic, request, follow, withFields) {
    super(topic, {...request, cut_bytes: withFields ? FIELDS_CUT_BYTES : CUT_BYTES, ...follow ? {follow, from_offset: -1} : {limit: FOUND_AT_ONCE}})
    this.withFields = withFields
    this.before = follow && {...request, oldest_first: false}
    this.go()
  }

  get loading() { return this.running && !this.progress }

  get shown() {
    const id = r => `${r.partition}/${r.offset}`, seen = new Set(this.rows.map(id))
    return [...this.rows, ...this.older?.rows.filter(r => !seen.has(id(r))) ?? []].slice(0, SHOWN_MAX)
  }

  take(lines) {
    const rows = lines.slice(-SHOWN_MAX).map(line => JSON.parse(line))
    this.rows = this.before ? [...rows.reverse(), ...this.rows].slice(0, SHOWN_MAX) : [...this.rows, ...rows].slice(-SHOWN_MAX)
    if (this.before) this.older ??= new Search(this.topic, this.before, false, this.withFields)
  }

  stop() {
    super.stop()
    this.older?.stop()
  }
}

// All records that match, uncut, as the lines of `cairn consume --json`. Each stop saves a file.
export class Export extends Run {
  async go() {
    const pieces = this.pieces = []
    this.bytes = 0
    await super.go()
    if (pieces.length) save(`${this.topic}.jsonl`, pieces)
  }

  take(lines) {
    if (!lines.length) return
    this.pieces.push(new Blob([lines.join('\n'), '\n']))
    this.bytes += this.pieces.at(-1).size
    if (this.bytes > EXPORT_MAX_BYTES) this.stop()
  }
}
