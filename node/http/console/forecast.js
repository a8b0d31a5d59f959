// Draws each node before and after a change, such as a rebalance.
import {bar, bytes, count, html, many, none, table, unknown} from './common.js'

const TIGHT_PERCENT = 75 // a plan warns of a fuller log
const ALL_SHOWN_MAX = 16
const MOST_CHANGED_SHOWN = 8

// As on the other pages, the internal partitions count too.
const replicas = side => side.replicas + (side.coordinators ?? 0), leaders = side => side.leaders + (side.coordinator_leaders ?? 0)
const difference = ({before, after}) => Math.abs(replicas(before) - replicas(after)) + Math.abs(leaders(before) - leaders(after))
const counts = of => ({before, after}) => of(before) === of(after) ? count(of(after)) : `${count(of(before))} → ${count(of(after))}`
const fill = (percent, size, more) => percent == null ? unknown
  : html`${percent}\xa0% ${none(['(', bytes(size), more, ')'])}${bar(Math.min(1, percent / 100), percent > TIGHT_PERCENT)}`

// `nodes` have the form of those in a plan: {node, rack, before, after, fill_percent}. `status` is the cluster's.
export function forecast(nodes, status) {
  const changed = nodes.filter(difference).sort((a, b) => difference(b) - difference(a))
  const shown = nodes.length > ALL_SHOWN_MAX ? changed.slice(0, MOST_CHANGED_SHOWN) : nodes
  const used = ({node}) => {
    const log = status.nodes.find(n => n.node === node)
    return fill(log?.log_percent, log?.log_bytes - log?.log_dead_bytes)
  }
  const after = ({after, fill_percent: percent}) =>
    fill(percent?.after, after.bytes, percent?.peak > Math.max(percent?.before, percent?.after) && `, peak ${percent.peak}\xa0%`)
  return html`<div class="forecast apart">${table('Nodes before and after', [
    ['Node', '', n => [n.node, ' ', n.rack && none(`(${n.rack})`)]],
    ['Replicas', 'n', counts(replicas)],
    ['Leaders', 'n', counts(leaders)],
    ['Used space now', 'n', used],
    ['Live data now', 'n', n => fill(n.fill_percent?.before, n.before.bytes)],
    ['Live data after', 'n', after],
  ], shown)}<p class="soft">Percentages are of each log's capacity. Used space also includes deleted topics and tiered records, which a node
    frees when it needs the room. ${changed.length > shown.length && `Not shown: ${many(changed.length - shown.length, 'node')} with smaller changes.`}</p></div>`
}
