// The list of topics.
import {atLeast, button, bytes, change, chart, column, count, durationField, empty, field, filter, go, head, html, loaded, many, none, note, onPage, pager,
  noneVisible, perSecond, post, query, rate, same, seconds, select, sentences, sizeField, sought, table, time, toggle, topicLink, unknown, use, useActivity, withUnit, word, zone} from './common.js'
import {deletedTopics} from './deleted.js'
import {needs, needsOnCluster} from './rights.js'

export const retention = t => t.configs_hidden ? unknown : [t.compacted && 'compacted', t.retention_ms != null && seconds(t.retention_ms / 1000),
  t.retention_bytes != null && `${bytes(t.retention_bytes)} per partition`].filter(Boolean).join(', ') || 'unlimited'

export const total = (t, key, format) => atLeast(format, t[key], t.partial?.[key])
export const size = t => (t.partial ?? t).remote_bytes ? [total(t, 'bytes', bytes), ' local, ', total(t, 'remote_bytes', bytes), ' remote']
  : total(t, 'bytes', bytes)
export const tag = t => [t?.is_schedule && 'schedule', t?.read_only && (t.mirror ? 'mirrored' : 'read-only')]
  .map(text => text && html` <small class="tag">${text}</small>`)

const DEFAULT = html`placeholder="default"`

const create = () => change({
  title: 'Create topic',
  verb: 'Create',
  values: {name: '', partitions: 6, replication: ''},
  fields: v => [field('Name', 'name', v.name), field('Partitions', 'partitions', v.partitions, html`type="number" min="1" required`),
    field('Replication factor', 'replication', v.replication, html`${DEFAULT} type="number" min="1"`),
    select('Cleanup policy', 'policy', v.policy, [['', 'default'], ['delete'], ['compact'], ['compact,delete']]),
    v.policy !== 'compact' && [durationField('Retention in days (-1: unlimited)', 'days', v.days, DEFAULT),
      sizeField('Retention in GB per partition', 'gb', v.gb, DEFAULT)]],
  async preview({name, partitions, replication, policy, days, gb}) {
    const limits = policy === 'compact' ? [] : [['retention.ms', withUnit(days, 'd')], ['retention.bytes', withUnit(gb, 'GB')]]
    const configs = [['cleanup.policy', policy], ...limits].filter(([, value]) => value)
    const request = {name, partitions: +partitions, replication: +replication, configs: Object.fromEntries(configs)}
    if (!name) return {}
    const {warnings} = await post('topics', {...request, validate_only: true})
    return {
      warning: request.replication === 1 ? 'With one replica, a partition goes offline when its node fails.' : sentences(warnings),
      command: `cairn topic create ${word(name)} --partitions ${request.partitions}${replication && ` --replicas ${+replication}`}${
        configs.map(pair => ' --config ' + word(pair.join('='))).join('')}`,
      run: () => post('topics', request).then(() => `Created "${name}".`),
    }
  },
})

function list({topics, total: matching}) {
  const columns = [
    ['Name', '', t => html`<b>${topicLink(t.name)}</b>${tag(t)}`, 'name'],
    column('Partitions', 'n', 'partitions', count),
    ['Last hour', '', t => past && chart(past.series[names.indexOf(t.name)], 'Bytes in over the last hour')],
    ['Records/s', 'n', t => total(t, 'records_per_s', perSecond), 'records_per_s'],
    ['Bytes in', 'n', t => total(t, 'bytes_per_s', rate), 'bytes_per_s'],
    ['Size', 'n', size, 'bytes'],
    ['Stored', 'n', t => total(t, 'stored_bytes', bytes), 'stored_bytes'],
    ['Retention', '', retention, t => t.retention_ms ?? Number.MAX_VALUE],
    [`Latest record, ${zone}`, '', t => t.records === 0 ? none('no records') : time(t.newest_ms), 'newest_ms'],
  ]
  const rows = onPage(columns, topics), names = rows.map(t => t.name).sort()
  const past = use('history?day=true&points=60' + names.map(name => '&topic=' + name).join(''), 30000).data
  return [table('Topics', columns, rows), pager(matching)]
}

// The topics of the cluster, of other tools such as a registry, and of Kafka Streams.
const isInternal = ({name}) => /^_|-(changelog|repartition)$/.test(name)

function withoutInternal(answer) {
  const topics = answer.data?.topics.filter(t => !isInternal(t))
  return {...answer, data: topics && {topics, total: topics.length, hidden: answer.data.topics.length - topics.length}}
}

export function topics({q}) {
  const all = useActivity('topics', query({contains: sought()}), q.hide_internal), answer = q.hide_internal ? withoutInternal(all) : all
  const offline = all.data?.topics.filter(t => t.measured < t.partitions).length
  return html`${head('Topics', answer, data => many(data.total, q.find ? 'matching topic' : 'topic') + (data.hidden ? `, and ${count(data.hidden)} hidden.` : '.'), button('Create…', needsOnCluster('create', create).denied ? needs('create', 'topic', '', create) : create))}
    <div class="row">${filter('Name contains')}<div class="apart">${
      toggle('Hide internal topics', q.hide_internal, () => go({hide_internal: q.hide_internal ? null : true, skip: null}))}</div></div>
    ${note(offline > 0 && html`Partitions of ${many(offline, 'topic')} have no reachable leader. See the <a href="#/">overview</a>.`, 'bad')}
    ${loaded(answer, data => data.total ? list(data) : q.find || data.hidden ? empty('No matching topics')
      : noneVisible('topic') || empty('No topics yet', 'Create one here, or with the CLI:', 'cairn topic create orders --partitions 6'))}
    ${deletedTopics(name => name.toLowerCase().includes(sought()))}${same('cairn topic list')}`
}
