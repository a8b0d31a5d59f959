// Charts of the history. Where a value is not known, the line has a hatched gap. What some of the nodes have counted is dotted.
import {clock} from './format.js'
import {html} from './html.js'
import {tile, toggle} from './parts.js'
import {go, keep, place, use} from './view.js'

const HEIGHT = 100
const POINTS_MIN = 30 // a young cluster's chart is shorter than an hour, but has so many

export const useHistory = of => use(`history?day=${!!place().q.day}&${of}`, place().q.day ? 30000 : 5000)
export const period = () => [['Hour', null], ['Day', '1']].map(([text, day]) =>
  toggle(text, place().q.day == day, () => go({day})))

const line = (values, top) => values.map((v, x) => v == null ? ''
  : `${values[x - 1] == null ? 'M' : 'L'}${x} ${(HEIGHT - v / top * HEIGHT).toFixed(1)}h0`).join('')

function gaps(values) {
  const marks = values.map(v => v == null ? '-' : '+').join('')
  return Array.from(marks.matchAll(/-+/g), ({0: gap, index}) =>
    `M${Math.max(0, index - 1)} ${HEIGHT / 2}H${Math.min(values.length - 1, index + gap.length)}`).join('')
}

const peak = ({values, partial}) => Math.max(...values, ...partial)

export const chart = (series, label) => html`<svg class="chart" role="img" aria-label="${label}" preserveAspectRatio="none"
  viewBox="0 0 ${series.values.length - 1} ${HEIGHT}"><path class="gap" d="${gaps(series.values)}"/>
  <path class="partial" d="${line(series.partial, peak(series) || 1)}"/><path d="${line(series.values, peak(series) || 1)}"/></svg>`

// One figure with its past. `now` is {value, number, isPartial}, and replaces its newest value.
// The history has a sample every 10 s, so the peak also counts the values that the tile has shown in between.
export function figure(title, {data}, name, format, now) {
  const all = data?.series.find(s => s.figure === name) ?? {values: [null, null], partial: []}
  const first = all.values.findIndex((v, i) => (v ?? all.partial[i]) != null)
  const from = Math.max(0, Math.min(first, all.values.length - POINTS_MIN))
  const series = {values: all.values.slice(from), partial: all.partial.slice(from)}
  const last = series.values.at(-1), least = series.partial.at(-1)
  const begin = data?.end_ms - (series.values.length - 1) * data?.step_ms
  const shown = keep(`peak ${place().path} ${name} ${all.name}`, () => ({peak: 0}))
  shown.peak = Math.max(shown.peak, now?.number ?? 0)
  const highest = Math.max(peak(series), shown.peak), most = highest > 0 && `peak ${format(highest)}`
  const {value, isPartial} = now ?? {value: format(last ?? least), isPartial: last == null && least != null}
  return tile(title, value, isPartial, html`${chart(series, `${title} over time, ${most || 'no peak'}`)}
    <p class="axis"><span>${data ? clock(begin) : '…'}</span><span>${most}</span><span>${data && clock(data.end_ms)}</span></p>`)
}

export const bar = (share, warns) => html`<svg class="bar" aria-hidden="true">
  <rect class="${warns && 'warning'}" width="${(100 * share || 0).toFixed(1)}%" height="4"/></svg>`
